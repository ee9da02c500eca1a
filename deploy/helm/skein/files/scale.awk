# The next steps of scale.sh, from one node's CLUSTER DRAIN STATUS and CLUSTER NODES. Each line of the output is one of
#   stays POD            goes POD ID            gone POD ID (a former node of that pod)
#   tell POD COMMAND     wait REASON            drains POD (which stays)
BEGIN {
  for (i = split(ENVIRON["SETS"], sets, " "); i > 0; i--) {
    split(sets[i], pair, "=")
    size[pair[1]] = pair[2] + 0
  }
}
/^draining_primaries:/ { draining = $0 }
/^leaving_nodes:/ { leaving = $0 }
length($1) == 40 && NF >= 8 && $3 !~ /handshake/ {
  id = ids[++nodes] = $1
  split($2, names, ",")
  pod[id] = names[2]
  sub(/[.].*/, "", pod[id])
  set[id] = ordinal = pod[id]
  sub(/-[0-9]+$/, "", set[id])
  sub(/.*-/, "", ordinal)
  goes[id] = (set[id] in size) && ordinal + 0 >= size[set[id]]
  primary[id] = $4 == "-" ? id : $4
  owns[id] = NF > 8
  down[id] = $3 ~ /(^|,)(fail|noaddr)/
  if (!down[id]) runs[pod[id]] = 1
  if (!down[id] && !goes[id]) staying[primary[id]]++
}

# The group to dissolve: the one of which the fewest pods stay, then one in the zone with the most primaries.
function surplus(    i, id, best, rank, least) {
  for (i = 1; i <= nodes; i++) {
    id = ids[i]
    if (!kept[id]) continue
    rank = (staying[id] * nodes - in_set[set[id]]) * 2 - goes[id]
    if (best == "" || rank < least || (rank == least && pod[id] > pod[best])) {
      best = id
      least = rank
    }
  }
  return best
}

END {
  wanted = ENVIRON["PRIMARIES"] + 0
  for (i = 1; i <= nodes; i++) {
    id = ids[i]
    kept[id] = owns[id] && !index(draining, id)
    groups += kept[id]
    in_set[set[id]] += kept[id]
  }
  for (; groups > wanted; groups--) {
    id = surplus()
    kept[id] = 0
    in_set[set[id]]--
    print "tell", pod[id], "CLUSTER DRAIN SLOTS"
  }
  for (i = 1; i <= nodes; i++) {
    id = ids[i]
    if (!(set[id] in size)) continue
    if (down[id] && !owns[id] && runs[pod[id]]) {
      print "gone", pod[id], id
      continue
    }
    # Both cancellations undo a scale-down that was given up.
    if (index(draining, id) && staying[id] && groups < wanted) {
      groups++
      print "tell", pod[id], "CLUSTER DRAIN CANCEL"
    } else if (!goes[id] && index(leaving, id)) {
      print "tell", pod[id], "CLUSTER DRAIN CANCEL"
    } else if (goes[id] && !index(leaving, id)) {
      print "tell", pod[id], "CLUSTER DRAIN NODE"
    }
    if (goes[id]) print "goes", pod[id], id
    else if (!down[id]) print "stays", pod[id]
    if (goes[id] && down[id]) print "wait", pod[id], "is down. If it is lost for good: CLUSTER FORGET", id
    if (owns[id] && (goes[id] || !kept[id])) print "wait", pod[id], "still has slots"
    if (owns[id] && !goes[id] && !kept[id]) print "drains", pod[id]
    if (!goes[id] && !down[id] && goes[primary[id]]) print "wait", pod[id], "still follows", pod[primary[id]]
  }
}
