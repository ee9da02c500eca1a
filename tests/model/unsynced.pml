/* Copies that confirm unsynced records, and the restart of a shard that has lost them all (bus/quorum/README.md, "Kinds
 * of copy"). model.pml checks elections and changes of members, so each is one step here.
 *
 * A copy holds a set of writes in its process, in the kernel and on its disk. No write that a client has seen may be
 * missing after an election. A restart may lose writes only if no member still has them all, and only those that no
 * running node has. A snapshot may replace only writes that its node had when it stopped. */

/* -DOFF=NAME removes one rule. */
#define WRITTEN 1  /* a copy confirms only what it has written to the kernel */
#define MARKED  2  /* it saves the boot ID before it confirms an unsynced record */
#define BOOT    3  /* an open mark of another boot gives it a new ID */
#define RENEWED 4  /* the new ID is saved before the mark is replaced */
#define CLOSED  5  /* the mark is closed or removed only after a sync */
#define EVERY   6  /* a shard restarts only when every member has reported its loss */
#define BEST    7  /* the new primary first fetches every log that a running node has */
#define KEPT    8  /* a primary that continues from a member that is never promoted first fetches all its logs */
#define CLEAN   9  /* an operator's snapshot replaces the shard's data only after a clean stop */
#define NEWEST  10 /* its node must be the primary of the newest configuration */
#define CONSENT 11 /* or that primary must have restarted with no write beyond the replaced AOF */
#ifndef OFF
#define OFF 0
#endif
#define ON(rule) (OFF != rule)
#define IN(a, b) (((a) & (b)) == (a))
#define NOBODY 2
#define me _pid
#define other (1 - _pid)

mtype = { none, this_boot, other_boot }  /* a closed mark acts as none */
mtype mark[2] = none;
byte process[2], kernel[2], disk[2];
bool running[2] = true, unsynced[2];
bool listed[2] = true;  /* the configuration names the node */
bool same_id[2] = true; /* its stored ID is the one in the configuration */
byte primary, issued, seen;
byte named;             /* the primary of the newest configuration, which need not be running */

#define MEMBER(n) (listed[n] && same_id[n])
#define CONFIRMS(n) (!unsynced[n] -> disk[n] : (ON(WRITTEN) -> kernel[n] : process[n]))
#define MAY_CLOSE (!ON(CLOSED) || disk[me] == process[me])
#define CONSENTS (running[other] && MEMBER(other) && (!ON(CONSENT) || IN(process[other], kernel[me])))

inline lead() { primary = me; named = me; listed[me] = true; same_id[me] = true }
inline end_process() { running[me] = false; unsynced[me] = false; process[me] = 0; primary = (primary == me -> NOBODY : primary) }

/* Each write has a log of its own. */
#define LOG(w) \
  :: d_step { primary == me && !IN(w, issued) -> issued = issued | w; process[me] = process[me] | w; \
       printf("%d executes write %d\n", me, w) } \
  :: d_step { running[me] && primary == other -> process[me] = process[me] & ~w | process[other] & w; \
       kernel[me] = kernel[me] & process[me]; disk[me] = disk[me] & process[me]; printf("%d copies log %d\n", me, w) } \
  :: d_step { running[me] -> kernel[me] = kernel[me] | process[me] & w; printf("%d writes log %d\n", me, w) } \
  :: d_step { disk[me] = disk[me] | kernel[me] & w; printf("%d syncs log %d\n", me, w) } \
  :: d_step { primary == me && IN(w, CONFIRMS(me)) && \
       (!listed[other] || (running[other] && same_id[other] && IN(w, CONFIRMS(other)))) -> seen = seen | w; \
       printf("%d ACKNOWLEDGES write %d\n", me, w) }

active [2] proctype copy() {
  do
  LOG(1) LOG(2)
  :: d_step { running[me] -> mark[me] = this_boot; printf("%d opens its mark\n", me) }
  :: d_step { running[me] && (!ON(MARKED) || mark[me] == this_boot) -> unsynced[me] = true;
       printf("%d confirms unsynced records\n", me) }
  :: d_step { running[me] && MAY_CLOSE -> unsynced[me] = false; mark[me] = none; printf("%d closes its mark\n", me) }
  :: d_step { running[me] -> end_process(); printf("%d is killed\n", me) }
  :: d_step { end_process(); kernel[me] = disk[me]; mark[me] = (mark[me] == none -> none : other_boot);
       printf("%d loses power\n", me) }
  :: d_step { !running[me] && mark[me] == other_boot -> same_id[me] = false; printf("%d saves a new ID\n", me) }
  :: d_step { !running[me] && mark[me] == other_boot && (!ON(RENEWED) || !same_id[me]) -> mark[me] = this_boot;
       printf("%d replaces its mark\n", me) }
  :: d_step { !running[me] && (!ON(BOOT) || mark[me] != other_boot) -> running[me] = true; process[me] = kernel[me];
       disk[me] = kernel[me]; printf("%d starts\n", me) }
  :: d_step { primary == me && listed[other] -> listed[other] = false; printf("%d removes %d\n", me, other) }
  :: d_step { primary == me && running[other] && CONFIRMS(other) == process[me] -> listed[other] = true;
       same_id[other] = true; printf("%d adds %d\n", me, other) }
  :: d_step { running[me] && primary != me && MEMBER(me) -> primary = me; named = me; printf("%d is elected\n", me);
       assert(IN(seen, process[me])) }
  :: d_step { running[me] && !MEMBER(me) && (!listed[other] || (running[other] -> !same_id[other] : !ON(EVERY))) ->
       printf("%d restarts the shard\n", me);
       assert(!MEMBER(other) || !IN(seen, kernel[other]));
       process[me] = process[me] | process[other] & (ON(BEST) -> 3 : 1); kernel[me] = process[me]; disk[me] = process[me];
       assert(IN(seen & process[other], process[me]));
       seen = seen & process[me]; lead(); listed[other] = false }
  :: d_step { running[me] && named == me && !MEMBER(me) && running[other] && MEMBER(other) ->
       printf("%d continues from %d\n", me, other);
       process[me] = process[other] & (ON(KEPT) -> 3 : 1); kernel[me] = process[me]; disk[me] = process[me];
       assert(IN(seen, process[me]));
       lead() }
  :: d_step { !running[me] && (!ON(CLEAN) || mark[me] == none) && primary == NOBODY &&
       (named == me -> MEMBER(me) : !ON(NEWEST) || CONSENTS) ->
       printf("%d restores a snapshot\n", me);
       assert(IN(seen, kernel[me]));
       running[me] = true; mark[me] = none; kernel[me] = 0; disk[me] = 0; seen = 0; lead(); listed[other] = false }
  od
}
