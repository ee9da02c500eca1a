// The list commands' handlers. Their table is in list.cc.
#ifndef SKEIN_NODE_COMMANDS_LIST_LIST_H_
#define SKEIN_NODE_COMMANDS_LIST_LIST_H_

#include "node/api/call.h"

namespace skein::node {

// list_ends.cc
void RunLpush(Call& call);
void RunRpush(Call& call);
void RunLpushx(Call& call);
void RunRpushx(Call& call);
void RunLpop(Call& call);
void RunRpop(Call& call);
void RunLmpop(Call& call);
void RunLmove(Call& call);
void RunLmovem(Call& call);
void RunRpoplpush(Call& call);
void RunBlpop(Call& call);
void RunBrpop(Call& call);
void RunBlmpop(Call& call);
void RunBlmove(Call& call);
void RunBlmovem(Call& call);
void RunBrpoplpush(Call& call);
// list_elements.cc
void RunLlen(Call& call);
void RunLindex(Call& call);
void RunLrange(Call& call);
void RunLpos(Call& call);
void RunLset(Call& call);
void RunLinsert(Call& call);
void RunLrem(Call& call);
void RunLtrim(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_LIST_LIST_H_
