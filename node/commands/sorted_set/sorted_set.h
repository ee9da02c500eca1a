// The sorted set commands' handlers. Their table is in sorted_set.cc.
#ifndef SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_H_
#define SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_H_

#include "node/api/call.h"

namespace skein::node {

// sorted_set_members.cc
void RunZadd(Call& call);
void RunZincrby(Call& call);
void RunZrem(Call& call);
void RunZcard(Call& call);
void RunZscore(Call& call);
void RunZmscore(Call& call);
void RunZrank(Call& call);
void RunZrevrank(Call& call);
void RunZscan(Call& call);
// sorted_set_range.cc
void RunZrange(Call& call);
void RunZrangestore(Call& call);
void RunZrevrange(Call& call);
void RunZrangebyscore(Call& call);
void RunZrevrangebyscore(Call& call);
void RunZrangebylex(Call& call);
void RunZrevrangebylex(Call& call);
void RunZcount(Call& call);
void RunZlexcount(Call& call);
void RunZremrangebyrank(Call& call);
void RunZremrangebyscore(Call& call);
void RunZremrangebylex(Call& call);
// sorted_set_pop.cc
void RunZpopmin(Call& call);
void RunZpopmax(Call& call);
void RunZmpop(Call& call);
void RunBzpopmin(Call& call);
void RunBzpopmax(Call& call);
void RunBzmpop(Call& call);
void RunZrandmember(Call& call);
// sorted_set_algebra.cc
void RunZunion(Call& call);
void RunZinter(Call& call);
void RunZdiff(Call& call);
void RunZunionstore(Call& call);
void RunZinterstore(Call& call);
void RunZdiffstore(Call& call);
void RunZintercard(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_SORTED_SET_SORTED_SET_H_
