/* Safety model of node/migration/KEY_BY_KEY.md: while one key's slot migrates, every read returns the last write.
 *
 * It assumes what model.pml checks, so each shard is a single copy whose changes commit at once, and a failover only
 * starts a new term. A power loss also undoes what has not been synced. Clients' writes are synced at once, so any loss
 * is the migration's fault. Requests and redirected clients may be delayed forever. */

/* -DOFF=NAME removes one rule. */
#define PAIRED   1   /* the target serves ASKING only once the source has opened the slot */
#define STORED   2   /* the target syncs a key before the source deletes it */
#define DELETED  3   /* the source syncs that deletion before it redirects a write */
#define DOUBT    4   /* after an error, writes wait for a reconciliation */
#define INHERIT  5   /* so they do in a new term of the source */
#define SETTLED  6   /* the source syncs before a reconciliation */
#define CLEANED  7   /* the target syncs the deletions of a reconciliation */
#define NUMBER   8   /* the target refuses an attempt that precedes the latest */
#define SOURCE   9   /* it refuses one from an earlier term of the source */
#define TARGET   10  /* it refuses one that was meant for an earlier term of its own */
#define EMPTY    11  /* the source gives only an empty slot */
#define EMPTIED  12  /* and syncs it first */
#define RECALL   13  /* the source fetches the target's keys before it aborts */
#define CLOSED   14  /* the target closes the slot before it sends them */
#define RETURNED 15  /* the source syncs them before it aborts */
#define LAND     16  /* MIGRATE deletes nothing once a recall has begun */
#ifndef OFF
#define OFF 0
#endif
#ifndef FAULTS
#define FAULTS 2
#endif
#ifndef ATTEMPTS
#define ATTEMPTS 3
#endif
#define ON(rule) (OFF != rule)

#define ABSENT 0
mtype = { stable, migrating, recalling, aborted, given, importing, closed, owner, none, restore, reconcile,
          idle, sent, answered, stored, deleted };

byte last = 1;    /* what a read must return */
bool asked = 1;   /* a client is about to send ASKING; at first, because of an earlier migration */
byte faults = FAULTS, attempts = ATTEMPTS;

/* The source. */
mtype source = stable, job = idle, job_kind = none;
byte value = 1, value_disk = 1, term = 1, number, job_request, job_term;
bool doubtful, fetched;

/* The target. `accepted` is in its configuration, and `latest` only in memory. */
mtype target = importing;
byte copy, copy_disk, target_term = 1, accepted = 1, latest, latest_term;

typedef Request { mtype kind = none; byte data, from, to, attempt };
Request requests[ATTEMPTS];

#define OPEN (source == migrating || source == given)
#define SERVES (target == owner || (target == importing && (source != stable || !ON(PAIRED))))
#define HELD (doubtful || (job != idle && (job != deleted || ON(DELETED))))
#define HERE (target != owner && (source == stable || source == aborted || (OPEN && value != ABSENT)))

inline write(memory, disk) {
  if :: last = ABSENT :: last = 1 :: last = 2 fi;
  memory = last; disk = last;
  printf("a client writes %d\n", last)
}

inline send(what) {
  attempts--; number++;
  job = sent; job_kind = what; job_request = attempts; job_term = target_term;
  requests[attempts].kind = what; requests[attempts].data = value; requests[attempts].attempt = number;
  requests[attempts].from = term; requests[attempts].to = target_term;
  printf("the source sends %e as attempt %d\n", what, number)
}

inline end_job() { job = idle; job_kind = none; job_request = 0; job_term = 0 }

inline deliver(i) {
  if
  :: target == importing && (requests[i].from == accepted || !ON(SOURCE)) &&
     (requests[i].to == target_term || !ON(TARGET)) &&
     (requests[i].from != latest_term || requests[i].attempt >= latest || !ON(NUMBER)) ->
     latest = requests[i].attempt; latest_term = requests[i].from;
     if
     :: requests[i].kind == restore -> copy = requests[i].data
     :: requests[i].kind == reconcile && requests[i].data != ABSENT -> copy = ABSENT
     :: else
     fi;
     if :: job == sent && job_request == i -> job = answered :: else fi;
     printf("the target runs attempt %d of term %d\n", latest, latest_term)
  :: else
  fi;
  requests[i].kind = none; requests[i].data = 0; requests[i].from = 0; requests[i].to = 0; requests[i].attempt = 0
}

active proctype steps() {
  do
  /* Clients. */
  :: atomic { HERE -> assert(value == last) }
  :: atomic { (target == owner || (OPEN && !HERE && SERVES)) -> assert(copy == last) }
  :: atomic { HERE && !HELD -> write(value, value_disk) }
  :: atomic { OPEN && !HERE && !HELD && !asked -> asked = 1; printf("a client gets ASK\n") }
  :: atomic { (asked && SERVES) || target == owner -> asked = 0; write(copy, copy_disk) }
  :: atomic { source == stable -> source = migrating; asked = 0; printf("MIGRATING\n") }

  /* MIGRATE and reconciliation. */
  :: atomic { attempts > 0 && source == migrating && job == idle && !doubtful && value != ABSENT && accepted == term ->
       send(restore) }
  :: atomic { attempts > 0 && OPEN && job == idle && doubtful && accepted == term ->
       if :: ON(SETTLED) -> value_disk = value :: else fi;
       send(reconcile) }
  :: atomic { requests[0].kind != none -> deliver(0) }
  :: atomic { requests[1].kind != none -> deliver(1) }
#if ATTEMPTS > 2
  :: atomic { requests[2].kind != none -> deliver(2) }
#endif
#if ATTEMPTS > 3
  :: atomic { requests[3].kind != none -> deliver(3) }
#endif
  :: atomic { job == answered && job_term == target_term ->
       if :: (job_kind == restore && ON(STORED)) || (job_kind == reconcile && ON(CLEANED)) -> copy_disk = copy :: else fi;
       job = stored }
  :: atomic { job == stored && job_kind == reconcile -> doubtful = 0; end_job(); printf("the slot is reconciled\n") }
  :: atomic { job == stored && job_kind == restore && (source == migrating || !ON(LAND)) ->
       value = ABSENT; job = deleted; printf("the source deletes the key\n") }
  :: atomic { job == deleted -> value_disk = value; end_job() }
  :: atomic { job != idle -> doubtful = doubtful || (ON(DOUBT) && OPEN); end_job(); printf("the attempt fails\n") }

  /* The handover. */
  :: atomic { source == migrating && (value == ABSENT || !ON(EMPTY)) ->
       if :: ON(EMPTIED) -> value_disk = value :: else fi;
       source = given; printf("the source gives the slot\n") }
  :: atomic { source == given && target != owner -> target = owner; printf("the target takes the slot\n") }

  /* The recall, which either side can begin. */
  :: atomic { source == migrating -> source = recalling; printf("the source recalls the slot\n") }
  :: atomic { target == importing -> target = closed; printf("the target closes the slot\n") }
  :: atomic { source == recalling && !fetched && (target == closed || !ON(CLOSED)) ->
       if :: value == ABSENT && ON(RECALL) -> value = copy :: else fi;
       fetched = 1; printf("the source fetches the keys\n") }
  :: atomic { source == recalling && fetched ->
       if :: ON(RETURNED) -> value_disk = value :: else fi;
       source = aborted; doubtful = 0; printf("the source aborts\n") }

  /* Faults. */
  :: atomic { accepted != term -> accepted = term }
  :: atomic { faults > 0 -> faults--;
       if :: value = value_disk; printf("the source loses power\n") :: printf("the source fails over\n") fi;
       term++; number = 0; fetched = 0; doubtful = ON(INHERIT) && OPEN; end_job() }
  :: atomic { faults > 0 -> faults--;
       if :: copy = copy_disk; printf("the target loses power\n") :: printf("the target fails over\n") fi;
       target_term++; latest = 0; latest_term = 0 }
  od
}
