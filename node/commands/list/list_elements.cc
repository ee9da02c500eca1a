// The commands on elements that the client names by their place or their text.
#include <algorithm>
#include <cstdint>
#include <limits>
#include <vector>

#include "node/commands/list/list.h"
#include "node/commands/list/list_lookup.h"
#include "node/commands/parse.h"
#include "storage/shard/list_effects.h"

namespace skein::node {
namespace {

using storage::List;
using storage::ListElement;

std::optional<List> Read(Call& call, bool* refused) { return AsList(call, FindToRead(call, call.key(1)), refused); }

std::optional<List> Write(Call& call, bool* refused) { return AsList(call, FindToWrite(call, call.key(1)), refused); }

// The place that an index means, which counts from the end if it is below 0. False: there is none.
bool Locate(int64_t index, uint64_t size, uint64_t* place) {
  *place = static_cast<uint64_t>(index) + (index < 0 ? size : 0);
  return *place < size;
}

// The places [first, last) that two indexes mean, both included.
struct Range {
  Range(int64_t start, int64_t stop, uint64_t count) {
    const auto size = static_cast<int64_t>(count);
    if (start < 0) start = std::max<int64_t>(start + size, 0);
    if (stop < 0) stop += size;
    stop = std::min(stop, size - 1);
    if (start > stop) return;
    first = static_cast<uint64_t>(start);
    last = static_cast<uint64_t>(stop) + 1;
  }
  uint64_t first = 0, last = 0;
};

// What LPOS is asked for.
struct Search {
  int64_t rank = 1;
  int64_t count = -1;  // one, not in an array
  int64_t most = 0;    // elements that are looked at; 0: all
};

// False: the error has been written.
bool ReadSearch(Call& call, Search* search) {
  for (size_t i = 3; i < call.argv.size(); i += 2) {
    const std::string_view word = call.argv[i];
    const bool has_value = i + 1 < call.argv.size();
    const std::string_view value = has_value ? call.argv[i + 1] : std::string_view();
    if (has_value && IsWord(word, "rank")) {
      if (!ParseInt64(value, &search->rank)) {
        call.reply->NotAnInteger();
        return false;
      }
      if (search->rank == std::numeric_limits<int64_t>::min()) {
        call.reply->Error("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807");
        return false;
      }
      if (search->rank == 0) {
        call.reply->Error(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to "
            "start from the end of the list");
        return false;
      }
    } else if (has_value && IsWord(word, "count")) {
      if (!ParseInt64(value, &search->count) || search->count < 0) {
        call.reply->Error("ERR COUNT can't be negative");
        return false;
      }
    } else if (has_value && IsWord(word, "maxlen")) {
      if (!ParseInt64(value, &search->most) || search->most < 0) {
        call.reply->Error("ERR MAXLEN can't be negative");
        return false;
      }
    } else {
      call.reply->SyntaxError();
      return false;
    }
  }
  return true;
}

std::vector<uint64_t> Find(const List& list, std::string_view text, const Search& search) {
  std::vector<uint64_t> found;
  const ListElement wanted = ListElement::Of(text);
  const uint64_t size = list.size();
  const uint64_t looked_at = search.most == 0 ? size : std::min(size, static_cast<uint64_t>(search.most));
  const uint64_t count = search.count < 0 ? 1 : static_cast<uint64_t>(search.count);
  const bool backwards = search.rank < 0;
  auto passed_over = static_cast<uint64_t>(backwards ? -search.rank : search.rank) - 1;
  uint64_t place = backwards ? size - 1 : 0;
  const auto look = [&](const ListElement& element) {
    if (element == wanted) {
      if (passed_over > 0) {
        --passed_over;
      } else {
        found.push_back(place);
      }
    }
    backwards ? --place : ++place;
    return found.empty() || found.size() != count;
  };
  if (backwards) {
    list.ForEachBackwards(size - looked_at, size, look);
  } else {
    list.ForEach(0, looked_at, look);
  }
  return found;
}

}  // namespace

void RunLlen(Call& call) {
  bool refused;
  const std::optional<List> list = Read(call, &refused);
  if (!refused) call.reply->Integer(list ? static_cast<int64_t>(list->size()) : 0);
}

void RunLindex(Call& call) {
  bool refused;
  const std::optional<List> list = Read(call, &refused);
  if (refused) return;
  if (!list) return call.reply->Null();  // whatever the index is
  int64_t index;
  if (!ParseInt64(call.argv[2], &index)) return call.reply->NotAnInteger();
  uint64_t place;
  if (!Locate(index, list->size(), &place)) return call.reply->Null();
  ReplyElement(call, list->At(place));
}

void RunLrange(Call& call) {
  int64_t start;
  int64_t stop;
  if (!ParseInt64(call.argv[2], &start) || !ParseInt64(call.argv[3], &stop)) return call.reply->NotAnInteger();
  bool refused;
  const std::optional<List> list = Read(call, &refused);
  if (refused) return;
  const Range range(start, stop, list ? list->size() : 0);
  call.reply->Array(range.last - range.first);
  if (range.first == range.last) return;
  list->ForEach(range.first, range.last, [&call](const ListElement& element) {
    ReplyElement(call, element);
    return true;
  });
}

void RunLpos(Call& call) {
  Search search;
  if (!ReadSearch(call, &search)) return;
  bool refused;
  const std::optional<List> list = Read(call, &refused);
  if (refused) return;
  std::vector<uint64_t> found;
  if (list) found = Find(*list, call.argv[2], search);
  if (search.count < 0) {
    return found.empty() ? call.reply->Null() : call.reply->Integer(static_cast<int64_t>(found[0]));
  }
  call.reply->Array(found.size());
  for (const uint64_t place : found) call.reply->Integer(static_cast<int64_t>(place));
}

void RunLset(Call& call) {
  bool refused;
  const std::optional<List> list = Write(call, &refused);
  if (refused) return;
  if (!list) return call.reply->NoSuchKey();
  int64_t index;
  if (!ParseInt64(call.argv[2], &index)) return call.reply->NotAnInteger();
  uint64_t place;
  if (!Locate(index, list->size(), &place)) return call.reply->Error("ERR index out of range");
  storage::ListSet(call.shard->context(), call.caller.db, call.key(1), place, call.argv[3]);
  call.reply->Ok();
}

void RunLinsert(Call& call) {
  const bool before = IsWord(call.argv[2], "before");
  if (!before && !IsWord(call.argv[2], "after")) return call.reply->SyntaxError();
  bool refused;
  const std::optional<List> list = Write(call, &refused);
  if (refused) return;
  if (!list) return call.reply->Integer(0);
  const std::vector<uint64_t> pivot = Find(*list, call.argv[3], {});
  if (pivot.empty()) return call.reply->Integer(-1);
  const auto size = static_cast<int64_t>(list->size());
  storage::ListInsert(call.shard->context(), call.caller.db, call.key(1), pivot[0] + (before ? 0 : 1), call.argv[4]);
  call.reply->Integer(size + 1);
}

void RunLrem(Call& call) {
  int64_t count;
  if (!ParseInt64(call.argv[2], &count)) return call.reply->NotAnInteger();
  // Redis 7.0 accepts this count, and removes every match.
  if (count == std::numeric_limits<int64_t>::min() && call.caller.imported) count = 0;
  if (count == std::numeric_limits<int64_t>::min()) {
    return call.reply->Error(
        "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807");
  }
  bool refused;
  const std::optional<List> list = Write(call, &refused);
  if (refused) return;
  if (!list) return call.reply->Integer(0);
  call.reply->Integer(static_cast<int64_t>(
      storage::ListRemove(call.shard->context(), call.caller.db, call.key(1), count, call.argv[3])));
}

void RunLtrim(Call& call) {
  int64_t start;
  int64_t stop;
  if (!ParseInt64(call.argv[2], &start) || !ParseInt64(call.argv[3], &stop)) return call.reply->NotAnInteger();
  bool refused;
  const std::optional<List> list = Write(call, &refused);
  if (refused) return;
  if (list) {
    const Range range(start, stop, list->size());
    const bool none = range.first == range.last;
    storage::ListTrim(call.shard->context(), call.caller.db, call.key(1), none ? 1 : range.first,
                      none ? 0 : range.last - 1);
  }
  call.reply->Ok();
}

}  // namespace skein::node
