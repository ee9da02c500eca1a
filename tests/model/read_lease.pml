/* Safety model of the read lease (rule 9 in bus/quorum/README.md): a primary answers no read under its lease if the
 * request arrived after its successor had begun to serve.
 *
 * Time passes in ticks, and every deadline is the number of ticks that remain. Any other step may be delayed forever,
 * which covers pauses and partitions. The primary's clock may fall behind by one tick. The model assumes the rules of
 * model.pml: a configuration has one successor, only a member is elected, and a copy is awaited before it is added. */

/* -DOFF=NAME removes one rule. */
#define PROMISE 1   /* a winner serves only after its promise has ended */
#define CLOSED  2   /* it reads that deadline after it has closed its flows */
#define BUS     3   /* an answer over the bus is a promise too */
#define RESTART 4   /* a restarted node assumes a fresh promise */
#define OLD     5   /* an answer without a promise, as from 0.5.0, gives no lease */
#define SENT    6   /* the lease counts from when the probe was sent */
#define ALL     7   /* it needs every awaited copy */
#define MARGIN  8   /* it is shorter than the promise */
#define FRESH   9   /* it is checked with a clock reading that follows the request */
#define JOIN    10  /* a new member counts from when it is awaited */
#define LEAVE   11  /* a leaving member counts until its removal is saved */
#define PLANNED 12  /* a planned failover waits too, because the primary may resume */
#define HEIR    13  /* a copy that restarts the shard without having been a member assumes a fresh promise */
#ifndef OFF
#define OFF 0
#endif
#define ON(rule) (OFF != rule)

#define PROMISE_TICKS 3
#define LEASE_TICKS (ON(MARGIN) -> 2 : 3)
#define NOBODY 2
#define TICK(n) n = (n > 0 -> n - 1 : 0)

/* Replica 0 starts as a member, and replica 1 as an outsider. */
typedef Replica {
  bool member;             /* in the newest configuration */
  bool awaited, listed;    /* the primary waits for it; the primary knows that it is a member */
  bool old, lost;          /* it runs 0.5.0; it has lost its copy, and so answers nothing that counts */
  bool probed, answered;   /* a probe or its answer is on its way; a new probe replaces it */
  byte probe, answer;      /* what is left of the lease that these would give */
  byte lease;              /* at the primary */
  byte promise             /* at the replica */
};
Replica r[2];

mtype = {following, elected, waiting, serving};
mtype phase = following;  /* of the winner */
byte winner = NOBODY, wait;
bool closed, agreed, resigned, drifted, cached;

#define COUNTS(n) (r[n].awaited && (ON(JOIN) || r[n].listed))
#define GRANTS(n) (!COUNTS(n) || r[n].lease > 0)
#define ANY_GRANTS ((COUNTS(0) && r[0].lease > 0) || (COUNTS(1) && r[1].lease > 0))
#define HOLDS ((GRANTS(0) && GRANTS(1)) || (!ON(ALL) && ANY_GRANTS))

inline tick_primary(n) { TICK(r[n].probe); TICK(r[n].answer); TICK(r[n].lease) }
inline tick_replicas() { TICK(r[0].promise); TICK(r[1].promise); TICK(wait) }

inline reply(n, promises) {
  r[n].promise = (promises && !r[n].old -> PROMISE_TICKS : r[n].promise);
  r[n].answered = !r[n].old || !ON(OLD);
  r[n].answer = (r[n].answered -> r[n].probe : 0);
  r[n].probed = false;
  r[n].probe = 0
}

inline replica_step(n) {
  if
  :: r[n].probed = true; r[n].probe = LEASE_TICKS; r[n].answered = false; r[n].answer = 0
  :: r[n].probed && !r[n].lost && !(winner == n && closed) -> reply(n, true); printf("%d answers on a flow\n", n)
  :: r[n].probed && !r[n].lost && winner != n -> reply(n, ON(BUS)); printf("%d answers over the bus\n", n)
  :: r[n].answered ->
     r[n].answer = (ON(SENT) -> r[n].answer : LEASE_TICKS);
     r[n].lease = (r[n].answer > r[n].lease -> r[n].answer : r[n].lease);
     r[n].answered = false;
     r[n].answer = 0;
     printf("the answer of %d arrives\n", n)
  :: r[n].promise = (ON(RESTART) && !r[n].old -> PROMISE_TICKS : 0);
     phase = (winner == n && phase == waiting -> elected : phase);
     printf("%d restarts\n", n)
  /* The primary changes the members, which fails once a successor has been elected. */
  :: !r[n].awaited -> r[n].awaited = true; printf("%d is awaited\n", n)
  :: r[n].awaited && !r[n].member && winner == NOBODY -> r[n].member = true; printf("%d is added\n", n)
  :: !ON(JOIN) && r[n].member && r[n].awaited && !r[n].listed -> r[n].listed = true
  :: r[n].member && winner == NOBODY -> r[n].member = false; r[n].listed = false; printf("%d is removed\n", n)
  :: r[n].awaited && (!r[n].member || !ON(LEAVE)) -> r[n].awaited = false; printf("%d is no longer awaited\n", n)
  :: r[n].member && !r[n].lost && winner == NOBODY ->
     winner = n; phase = elected; agreed = resigned && !ON(PLANNED); printf("%d is elected\n", n)
  fi
}

init {
  atomic {
    r[0].member = true; r[0].awaited = true; r[0].listed = !ON(JOIN);
    if :: r[0].old = true :: skip fi
  }
  do
  :: atomic { replica_step(0) }
  :: atomic { replica_step(1) }
  :: atomic { tick_primary(0); tick_primary(1); tick_replicas(); printf("a tick passes\n") }
  :: atomic { !drifted -> drifted = true; tick_replicas(); printf("a tick passes, but not for the primary\n") }
  :: atomic { resigned = !resigned; printf("the primary holds its commands: %d\n", resigned) }
  /* The shard starts again once its only in-sync replica is lost, and the primary is believed to be. */
  :: atomic { !r[0].lost -> r[0].lost = true; printf("0 loses its copy\n") }
  :: atomic {
       r[0].lost && r[0].member && !r[1].member && winner == NOBODY ->
       winner = 1; phase = elected;
       r[1].promise = (ON(HEIR) -> PROMISE_TICKS : r[1].promise);
       printf("1 starts the shard again\n")
     }
  :: atomic { winner != NOBODY && !closed -> closed = true; printf("the winner closes its flows\n") }
  :: atomic {
       phase == elected && (closed || !ON(CLOSED)) ->
       phase = waiting;
       wait = (ON(PROMISE) && !agreed -> r[winner].promise : 0)
     }
  :: atomic { phase == waiting && closed && wait == 0 -> phase = serving; printf("the winner serves\n") }
  :: atomic { !ON(FRESH) -> cached = HOLDS }
  :: atomic {
       phase == serving && !resigned && (ON(FRESH) -> HOLDS : cached) ->
       printf("the replaced primary answers a read\n");
       assert(false)
     }
  od
}
