/* Safety model of the elections and leases of bus/ELECTIONS.md: two nodes of a replica group never write at once.
 *
 * There are no clocks. A confirmation counts until the voter waits for its promise to expire, which is the longest
 * that it can count. Any step may be delayed forever and any node may be suspected, which covers pauses and partitions.
 * A lost election only restricts its voters, so candidates never give up. README.md lists the bounds and what is left out. */

/* -DOFF=NAME removes one rule. */
#define LEASE     1   /* a primary writes only while a majority confirms it */
#define PROMISE   2   /* a voter promises to one member of the group at a time */
#define RIVAL     3   /* a voter confirms no primary that its candidate may have replaced */
#define STALE     4   /* a voter refuses a candidate that has an outdated record of the primary */
#define RECALL    5   /* a restarted voter keeps the promises that its saved state implies */
#define SAVED     6   /* a voter makes no promise that its saved state does not imply */
#define CONSENT   7   /* a coordinated failover needs the primary's own vote */
#define KEEP      8   /* the other voters keep their promises to that primary */
#define HOLD      9   /* the winner of a forced election waits for the old lease */
#define COMMIT    10  /* the electorate changes only after a majority has saved the current record */
#define LASTING   11  /* a voter with an undecided vote does not count towards that */
#define SINGLE    12  /* a change adds or removes one voter, or all of them */
#define ESTABLISH 13  /* a winner counts its own vote only once it is established */
#define YIELD     14  /* a voting right is yielded only once */
#define PAST      15  /* a primary that dismisses all voters obeys them until they have saved that */
#define JOIN      16  /* that also holds for a winner from outside a named electorate of even size */
#define SETTLE    17  /* until then, it names no others and consents to no failover */
#define ABSTAIN   18  /* a restored node neither votes nor confirms until it is admitted again */
#define DIGEST    19  /* only a view that equals its own counts towards that */
#define EVERY     20  /* it is admitted at once only if every other member has sent such a view */
#define OVERLAP   21  /* otherwise it needs n - Q + 1 other voters */
#define EXPIRE    22  /* and waits for one lease duration */
#define PERSIST   23  /* it still abstains after a restart */
#define UNDECIDED 24  /* a view does not count while its sender stands for election or has an undecided vote */
#define CURRENT   25  /* nor does it count once the restored node has learned a newer record */
#define AFTER     26  /* the n - Q + 1 views must have been sent after the wait */
#define ADMITTED  27  /* and their senders must not be abstaining themselves */
#define SHARD     28  /* with a named electorate, every replica must also have sent a view */
#define DISMISSED 29  /* a restored node does not confirm another primary even if that is its own electorate */
#ifndef OFF
#define OFF 0
#endif
#define ON(rule) (OFF != rule)

/* Nodes 0 to GROUP - 1 form the replica group, and node 0 is its first primary. With -DOWNERS, the other nodes own
 * the other slots and are the electorate. Otherwise records name the electorate, at first nodes 0 to 2. */
#ifndef GROUP
#define GROUP NODES
#endif
#ifndef CHANGES
#define CHANGES 0
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#define RECORDS (1 + ELECTIONS + CHANGES)
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define ADD(set, n) set = set | BIT(n)
#define REMOVE(set, n) set = set & ~BIT(n)
#define SIZE(s) (HAS(s, 0) + HAS(s, 1) + HAS(s, 2) + HAS(s, 3) + HAS(s, 4) + HAS(s, 5) + HAS(s, 6))
#define MAJORITY(set, of) (2 * SIZE((set) & (of)) > SIZE(of))
#define OUTSIDE (BIT(NODES) - BIT(GROUP))

/* Records of primaries. Record e is the result of the election in epoch e; changes of electorate follow. */
byte owner[RECORDS], epoch[RECORDS], electorate[RECORDS];  /* no electorate: the record does not exist yet */
byte past[RECORDS];   /* the dismissed electorate, while it is obeyed */
byte knows[RECORDS];  /* the voters that have given a lasting promise for the record */
byte established, yielded;  /* sets of epochs */

/* Elections, by epoch. The candidate is owner[e]. */
mtype = { automatic, coordinated, forced };
mtype kind[ELECTIONS + 1];
byte replaces[ELECTIONS + 1];  /* a record */
byte votes[ELECTIONS + 1];

byte view[NODES], saved_view[NODES];          /* the newest record that a node knows */
byte promised[NODES], saved_promised[NODES];  /* to whom */
byte standing[NODES];                         /* in which epoch */
byte confirmed[GROUP];                        /* by whom */
byte early[GROUP];  /* votes in a coordinated election: they expire before the old primary's promise does */
byte changes, restarts;

byte n, x;  /* the node that takes a step, and the node, record, epoch or set that it concerns */
byte i, j, rival, live_rival, writers, support, leased;  /* all zero between steps */

#define PRIMARY(p) (owner[view[p]] == p)
#define NEWER(a, b) (epoch[a] > epoch[b] || (epoch[a] == epoch[b] && a > b))
#define OLD(e) owner[replaces[e]]

#ifdef RESTORES
#ifndef BACKUPS
#define BACKUPS 255  /* the set of nodes that may be restored, each of them once */
#endif
byte restores, backups = BACKUPS;
byte abstaining;
byte recent;                    /* the nodes that were restored less than a lease duration ago */
byte agreed[NODES];             /* who has sent an equal view to an abstaining node */
byte vouched[NODES];            /* those of them that count towards n - Q + 1 */
byte lost_promises[NODES];      /* forgotten, but their holders still rely on them */
byte lost_votes[ELECTIONS + 1]; /* forgotten, but the candidate still counts them */
#define RECALLS_VOTE(v, e) HAS(votes[e] & ~lost_votes[e], v)
#define ABSTAINS(v, r) (HAS(abstaining, v) && (SIZE(electorate[r]) > 1 || (ON(DISMISSED) && owner[r] != v)))
/* After any start, only a coordinated election gets a vote that counts within the first lease duration. */
#define MAY_VOTE(v, r, how) (!ABSTAINS(v, r) && (how == coordinated || !HAS(recent, v)))
#else
#define RECALLS_VOTE(v, e) HAS(votes[e], v)
#endif

inline save(v) {
  saved_view[v] = view[v];
  saved_promised[v] = (RESTARTS > restarts -> promised[v] & ~BIT(owner[view[v]]) : 0)
}

/* Voter v waits until its promises have expired, except those to the nodes in `spared`. */
inline wait_out(v, spared) {
  for (i : 0 .. GROUP - 1) {
    if
    :: ON(PROMISE) && HAS(promised[v] & ~(spared), i) ->
       REMOVE(promised[v], i); REMOVE(confirmed[i], v); REMOVE(early[i], v);
       if
       :: v < GROUP && PRIMARY(v) -> early[i] = 0; REMOVE(confirmed[v], i)  /* both are older than its vote */
       :: else
       fi
    :: else
    fi
  }
}

inline learn(v, r) {
  if
  :: NEWER(r, view[v]) ->
     view[v] = r;
#ifdef RESTORES
     if :: ON(CURRENT) -> agreed[v] = 0; vouched[v] = 0 :: else fi;
#endif
     if :: v < GROUP -> confirmed[v] = 0; early[v] = 0 :: else fi;
     if :: RESTARTS == restarts || owner[saved_view[v]] == v -> save(v) :: else fi
  :: else
  fi
}

/* Whether v has voted in a later election than that of record r, and whether it must assume that its candidate runs.
 * It need not if the election is over and a majority, without the two rivals, could consider the candidate failed. */
inline find_rival(v, r) {
  rival = false; live_rival = false;
  for (i : epoch[r] + 1 .. ELECTIONS) {
    if
    :: ON(RIVAL) && RECALLS_VOTE(v, i) && owner[i] != owner[r] ->
       rival = true;
       live_rival = live_rival || electorate[i] == 0 || !MAJORITY(~(BIT(owner[r]) | BIT(owner[i])), electorate[r])
    :: else
    fi
  }
}

inline count_lease(p) {
  support = confirmed[p] | early[p];
  leased = PRIMARY(p) && HAS(support, p);
  if :: ON(ESTABLISH) && !HAS(established, epoch[view[p]]) -> REMOVE(support, p) :: else fi;
  leased = leased && (MAJORITY(support, electorate[view[p]]) || !ON(LEASE));
  leased = leased && (past[view[p]] == 0 || MAJORITY(support, past[view[p]]) || !ON(PAST))
}

/* Voter v has saved record r, and no election that it knows of can supersede it. */
inline acknowledge(v, r) {
#ifdef OWNERS
  if
  :: !HAS(established, r) ->
     knows[r] = (knows[r] | BIT(v)) & OUTSIDE;
     if
     :: MAJORITY(knows[r], electorate[r]) -> ADD(established, r); knows[r] = 0
     :: v == OLD(r) && HAS(established, replaces[r]) && !(ON(YIELD) && HAS(yielded, replaces[r])) ->
        ADD(yielded, replaces[r]); ADD(established, r); knows[r] = 0
     :: else
     fi
  :: else
  fi
#else
  if
  :: HAS(past[r], v) ->
     ADD(knows[r], v);
     if :: !MAJORITY(~knows[r], past[r] & ~BIT(owner[r])) -> past[r] = 0; knows[r] = 0 :: else fi
  :: (changes < CHANGES || !HAS(established, epoch[r])) && r == view[owner[r]] && HAS(electorate[r], v) ->
     ADD(knows[r], v);
     if :: MAJORITY(knows[r], electorate[r]) -> ADD(established, epoch[r]) :: else fi
  :: else
  fi
#endif
}

/* Voter v answers a ping of primary p. A primary needs its own confirmation too. */
inline confirm(v, p) {
  find_rival(v, view[v]);
  if
  :: !live_rival &&
#ifdef RESTORES
     !ABSTAINS(v, view[v]) &&
#endif
     (!ON(SAVED) || owner[saved_view[v]] == p || HAS(promised[v], p)) ->
     printf("node %d confirms node %d\n", v, p);
     j = epoch[view[p]];
     if :: !ON(KEEP) && kind[j] == coordinated && HAS(votes[j], v) -> REMOVE(promised[v], OLD(j)) :: else fi;
     wait_out(v, BIT(p)); ADD(promised[v], p); ADD(confirmed[p], v); REMOVE(early[p], v);
     if
     :: v != p && saved_view[v] == view[v] && !(ON(LASTING) && rival) -> acknowledge(v, view[v])
     :: else
     fi
  :: else
  fi
}

/* Waiting before a forced vote has the same effect as the winner's wait after it. */
inline vote(v, e) {
  printf("node %d votes for node %d\n", v, owner[e]);
  learn(v, replaces[e]);
  if
  :: kind[e] == automatic || (kind[e] == forced && ON(HOLD)) || v == OLD(e) ->
     wait_out(v, BIT(owner[e])); support = true
  :: else -> wait_out(v, BIT(owner[e]) | BIT(OLD(e))); support = (v == owner[e])
  fi;
  if
  :: standing[owner[e]] == e && support -> ADD(confirmed[owner[e]], v)
  :: standing[owner[e]] == e && !support && (!HAS(votes[e], OLD(e)) || HAS(promised[OLD(e)], owner[e])) ->
     ADD(early[owner[e]], v)
  :: else
  fi;
  ADD(votes[e], v); ADD(promised[v], owner[e]); save(v)
}

inline stand(c, e, how) {
  rival = false;
  for (i : e .. ELECTIONS) { rival = rival || RECALLS_VOTE(c, i) };
  if
  ::
#ifdef RESTORES
     (MAY_VOTE(c, view[c], how) || !HAS(electorate[view[c]], c)) &&
#endif
     !rival ->
     printf("node %d stands in epoch %d (%e) to replace record %d\n", c, e, how, view[c]);
     owner[e] = c; kind[e] = how; replaces[e] = view[c]; standing[c] = e; vote(c, e)
  :: else
  fi
}

inline win(c, e) {
  printf("node %d wins and saves record %d\n", c, e);
  epoch[e] = e; view[c] = e; standing[c] = 0;
#ifdef OWNERS
  electorate[e] = OUTSIDE | BIT(c);
#else
  j = electorate[replaces[e]]; electorate[e] = j | BIT(c);
  if :: !ON(JOIN) || HAS(j, c) || SIZE(j) % 2 == 1 -> ADD(established, e) :: else fi;
#endif
  REMOVE(promised[c], OLD(e)); save(c)
}

inline change(p, set) {
  count_lease(p); find_rival(p, view[p]);
  if
  :: leased && HAS(established, epoch[view[p]]) && !(ON(LASTING) && rival) &&
     (MAJORITY(knows[view[p]] | BIT(p), electorate[view[p]]) || !ON(COMMIT)) ->
     changes++; j = ELECTIONS + changes;
     printf("node %d names electorate %d (a bit set) in record %d\n", p, set, j);
     owner[j] = p; epoch[j] = epoch[view[p]]; electorate[j] = set;
     past[j] = (set == BIT(p) && SIZE(electorate[view[p]]) > 2 -> electorate[view[p]] : 0);
     knows[view[p]] = 0; view[p] = j; save(p)
  :: else
  fi
}

inline restart(v) {
  printf("node %d restarts\n", v);
  restarts++; view[v] = saved_view[v];
#ifdef RESTORES
  agreed[v] = 0; vouched[v] = 0;
  if :: !ON(PERSIST) -> REMOVE(abstaining, v) :: else fi;
#endif
  promised[v] = (ON(RECALL) -> saved_promised[v] | BIT(owner[view[v]]) : 0);
  if :: v < GROUP -> confirmed[v] = 0; early[v] = 0 :: else fi;
  if :: RESTARTS == restarts -> for (i : 0 .. NODES - 1) { save(i) } :: else fi
}

#ifdef RESTORES
/* Node v returns to its initial state, unless it has written a record since. */
inline restore(v) {
  support = true;
  for (i : 1 .. RECORDS - 1) { support = support && !(owner[i] == v && electorate[i] != 0) };
  if
  :: support ->
     printf("node %d is restored\n", v);
     restores++; backups = (restores < RESTORES -> backups & ~BIT(v) : 0); ADD(recent, v);
     if :: ON(ABSTAIN) -> ADD(abstaining, v) :: else fi;
     for (i : 1 .. ELECTIONS) { lost_votes[i] = lost_votes[i] | (votes[i] & BIT(v)) };
     lost_promises[v] = promised[v] & ~1; promised[v] = 1; view[v] = 0; save(v);
     if :: v == 0 -> confirmed[0] = 0; early[0] = 0; REMOVE(yielded, 0) :: else fi
  :: else
  fi
}

/* No election lasts longer than a lease, so the votes that v has forgotten can no longer decide one. */
inline outlast_lease(v) {
  printf("node %d has run for one lease duration\n", v);
  j = promised[v]; promised[v] = j | lost_promises[v]; wait_out(v, j);
  lost_promises[v] = 0; REMOVE(recent, v);
  for (i : 1 .. ELECTIONS) {
    if :: HAS(lost_votes[i], v) -> REMOVE(votes[i], v); REMOVE(lost_votes[i], v) :: else fi
  };
  skip
}

/* The digest of a view covers records, but not votes. */
inline compare_views(v, peer) {
  find_rival(peer, view[peer]);
  if
  :: (view[peer] == view[v] || !ON(DIGEST)) && !(ON(UNDECIDED) && rival) ->
     printf("node %d gets an equal view from node %d\n", v, peer);
     ADD(agreed[v], peer);
     if
     :: !(ON(AFTER) && ON(EXPIRE) && HAS(recent, v)) && !(ON(ADMITTED) && HAS(abstaining, peer)) ->
        ADD(vouched[v], peer)
     :: else
     fi
  :: else
  fi
}

inline admit(v) {
  j = electorate[view[v]];
  support = SIZE(vouched[v] & j) + !ON(OVERLAP) > (SIZE(j) - 1) / 2 || SIZE(j) == 1;
#ifndef OWNERS
  support = support && (!ON(SHARD) || (agreed[v] | BIT(v) | BIT(owner[view[v]]) | OUTSIDE) == BIT(NODES) - 1);
#endif
  if
  :: SIZE(agreed[v]) + !ON(EVERY) >= NODES - 1 || (support && agreed[v] != 0 && !(ON(EXPIRE) && HAS(recent, v))) ->
     printf("node %d is admitted again\n", v);
     REMOVE(abstaining, v); agreed[v] = 0; vouched[v] = 0; save(v)
  :: else
  fi
}
#endif

#define IS_EPOCH (x >= 1 && x <= ELECTIONS)
#define MAY_STAND (IS_EPOCH && n < GROUP && kind[x] == 0 && !PRIMARY(n) && standing[n] == 0 && x > epoch[view[n]])
#define SETTLED (past[view[n]] == 0 || !ON(SETTLE))
#define MAY_CHANGE (changes < CHANGES && PRIMARY(n) && SETTLED && x < NODES && x != n)
#define OWN electorate[view[n]]

active proctype cluster() {
  d_step {
#ifdef OWNERS
    electorate[0] = OUTSIDE | 1;
#else
    electorate[0] = 7;
#endif
    established = 1; confirmed[0] = BIT(NODES) - 1;
    for (i : 0 .. NODES - 1) { promised[i] = 1 }; skip
  };
  do
  :: atomic {
       do :: n < NODES - 1 -> n++ :: break od;
       do :: x < NODES - 1 || x < RECORDS - 1 -> x++ :: break od;
       if
       :: d_step { x < RECORDS && electorate[x] != 0 && NEWER(x, view[n]) && standing[n] == 0 ->
            printf("node %d learns record %d\n", n, x); learn(n, x) }
       :: d_step { x == 0 && saved_view[n] != view[n] -> printf("node %d saves its state\n", n); save(n) }
       :: d_step { x < GROUP && PRIMARY(x) && epoch[view[n]] == epoch[view[x]] && standing[n] == 0 -> confirm(n, x) }
       :: d_step { MAY_STAND -> stand(n, x, automatic) }
       :: d_step { MAY_STAND -> stand(n, x, coordinated) }
#ifdef FORCE
       :: d_step { MAY_STAND -> stand(n, x, forced) }
#endif
       :: d_step { IS_EPOCH && kind[x] != 0 && HAS(electorate[replaces[x]] & ~votes[x], n) && standing[n] == 0 &&
#ifdef RESTORES
                   MAY_VOTE(n, replaces[x], kind[x]) &&
#endif
                   !(ON(STALE) && NEWER(view[n], replaces[x])) && (n != OLD(x) || (kind[x] == coordinated && SETTLED)) ->
            vote(n, x) }
       :: d_step { IS_EPOCH && standing[n] == x && MAJORITY(votes[x], OWN) &&
                   (kind[x] != coordinated || HAS(votes[x], OLD(x)) || !ON(CONSENT)) -> win(n, x) }
       :: d_step { MAY_CHANGE -> x = OWN ^ BIT(x); change(n, x) }
       :: d_step { MAY_CHANGE && OWN != BIT(n) -> change(n, BIT(n)) }
       :: d_step { MAY_CHANGE && (!ON(SINGLE) || OWN == BIT(n)) && n != NODES - 1 && x != NODES - 1 ->
            x = OWN ^ BIT(x) ^ BIT(NODES - 1); change(n, x) }
       :: d_step { x == 0 && restarts < RESTARTS && standing[n] == 0 -> restart(n) }
#ifdef RESTORES
       :: d_step { x == 0 && HAS(backups, n) && standing[n] == 0 -> restore(n) }
       :: d_step { x == 0 && HAS(recent, n) -> outlast_lease(n) }
       :: d_step { x < NODES && x != n && HAS(abstaining, n) -> compare_views(n, x); admit(n) }
       :: d_step { x == 0 && HAS(abstaining, n) -> admit(n) }
#endif
       :: else
       fi;
       d_step {
         writers = 0;
         for (n : 0 .. GROUP - 1) { if :: PRIMARY(n) -> count_lease(n); writers = writers + leased :: else fi };
         assert(writers < 2);
         n = 0; x = 0; i = 0; j = 0; rival = 0; live_rival = 0; writers = 0; support = 0; leased = 0
       }
     }
  od
}
