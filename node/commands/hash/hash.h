// The hash commands' handlers. Their table is in hash.cc.
#ifndef SKEIN_NODE_COMMANDS_HASH_HASH_H_
#define SKEIN_NODE_COMMANDS_HASH_HASH_H_

#include "node/api/call.h"

namespace skein::node {

// hash_read.cc
void RunHget(Call& call);
void RunHmget(Call& call);
void RunHgetall(Call& call);
void RunHkeys(Call& call);
void RunHvals(Call& call);
void RunHlen(Call& call);
void RunHstrlen(Call& call);
void RunHexists(Call& call);
void RunHrandfield(Call& call);
void RunHscan(Call& call);
// hash_write.cc
void RunHset(Call& call);
void RunHmset(Call& call);
void RunHsetnx(Call& call);
void RunHdel(Call& call);
void RunHincrby(Call& call);
void RunHincrbyfloat(Call& call);

// hash_expire.cc
void RunHexpire(Call& call);
void RunHpexpire(Call& call);
void RunHexpireat(Call& call);
void RunHpexpireat(Call& call);
void RunHttl(Call& call);
void RunHpttl(Call& call);
void RunHexpiretime(Call& call);
void RunHpexpiretime(Call& call);
void RunHpersist(Call& call);
// hash_ex.cc
void RunHgetex(Call& call);
void RunHsetex(Call& call);
void RunHgetdel(Call& call);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_HASH_HASH_H_
