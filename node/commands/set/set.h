// The set commands' handlers. Their table is in set.cc.
#ifndef SKEIN_NODE_COMMANDS_SET_SET_H_
#define SKEIN_NODE_COMMANDS_SET_SET_H_

#include "node/api/call.h"

namespace skein::node {

// set_members.cc
void RunSadd(Call& call);
void RunSrem(Call& call);
void RunSmove(Call& call);
void RunScard(Call& call);
void RunSismember(Call& call);
void RunSmismember(Call& call);
void RunSmembers(Call& call);
void RunSscan(Call& call);
// set_random.cc
void RunSpop(Call& call);
void RunSrandmember(Call& call);
// set_algebra.cc
void RunSinter(Call& call);
void RunSintercard(Call& call);
void RunSunioncard(Call& call);
void RunSdiffcard(Call& call);
void RunSinterstore(Call& call);
void RunSunion(Call& call);
void RunSunionstore(Call& call);
void RunSdiff(Call& call);
void RunSdiffstore(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SET_SET_H_
