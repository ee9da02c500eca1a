// The handlers of the JSON commands.
#ifndef SKEIN_NODE_COMMANDS_JSON_JSON_H_
#define SKEIN_NODE_COMMANDS_JSON_JSON_H_

#include "node/api/call.h"

namespace skein::node {

// json_get.cc
void RunJsonGet(Call& call);
void RunJsonMget(Call& call);
void RunJsonResp(Call& call);

// json_inspect.cc
void RunJsonArrindex(Call& call);
void RunJsonArrlen(Call& call);
void RunJsonDebugHelp(Call& call);
void RunJsonDebugMemory(Call& call);
void RunJsonObjkeys(Call& call);
void RunJsonObjlen(Call& call);
void RunJsonStrlen(Call& call);
void RunJsonType(Call& call);

// json_set.cc
void RunJsonClear(Call& call);
void RunJsonDel(Call& call);
void RunJsonMerge(Call& call);
void RunJsonMset(Call& call);
void RunJsonSet(Call& call);

// json_update.cc
void RunJsonArrappend(Call& call);
void RunJsonArrinsert(Call& call);
void RunJsonArrpop(Call& call);
void RunJsonArrtrim(Call& call);
void RunJsonNumincrby(Call& call);
void RunJsonNummultby(Call& call);
void RunJsonNumpowby(Call& call);
void RunJsonStrappend(Call& call);
void RunJsonToggle(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_JSON_JSON_H_
