// The commands that put elements at an end of a list, or take them from there.
#include <algorithm>
#include <cstdint>
#include <string>

#include "node/api/allocation_check.h"
#include "node/commands/await.h"
#include "node/commands/list/list.h"
#include "node/commands/list/list_lookup.h"
#include "node/commands/parse.h"
#include "node/commands/pop_words.h"
#include "storage/shard/list_effects.h"

namespace skein::node {
namespace {

using storage::Key;
using storage::List;
using storage::ListElement;
using storage::ListEnd;
using storage::ValueType;

bool ParseEnd(std::string_view word, ListEnd* end) {
  *end = IsWord(word, "left") ? ListEnd::kLeft : ListEnd::kRight;
  return *end == ListEnd::kLeft || IsWord(word, "right");
}

void Push(Call& call, ListEnd end, bool only_if_there) {
  const Key key = call.key(1);
  bool refused;
  const bool there = AsList(call, FindToWrite(call, key), &refused).has_value();
  if (refused) return;
  if (!there && only_if_there) return call.reply->Integer(0);
  if (!MayLogNew(call)) return;
  call.reply->Integer(
      static_cast<int64_t>(storage::ListPush(call.shard->context(), call.caller.db, key, end, call.argv.subspan(2))));
}

// Replies with elements at this end, the outermost first, and takes them out.
void PopSeveral(Call& call, const Key& key, const List& list, ListEnd end, uint64_t count) {
  const uint64_t size = list.size();
  count = std::min(count, size);
  call.reply->Array(count);
  const auto reply = [&call](const ListElement& element) {
    ReplyElement(call, element);
    return true;
  };
  if (end == ListEnd::kLeft) {
    list.ForEach(0, count, reply);
  } else {
    list.ForEachBackwards(size - count, size, reply);
  }
  storage::ListPop(call.shard->context(), call.caller.db, key, end, count);
}

void Pop(Call& call, ListEnd end) {
  if (call.argv.size() > 3) {
    return call.reply->Error(
        std::string("ERR wrong number of arguments for '").append(call.spec->name).append("' command"));
  }
  const bool counted = call.argv.size() == 3;
  int64_t count = 1;
  if (counted && (!ParseInt64(call.argv[2], &count) || count < 0)) {
    return call.reply->Error("ERR value is out of range, must be positive");
  }
  const Key key = call.key(1);
  bool refused;
  const std::optional<List> list = AsList(call, FindToWrite(call, key), &refused);
  if (refused) return;
  if (!list) return counted ? call.reply->NullArray() : call.reply->Null();
  if (count == 0) return call.reply->Array(0);
  if (!MayLogNew(call)) return;
  if (counted) return PopSeveral(call, key, *list, end, static_cast<uint64_t>(count));
  ReplyElement(call, list->At(end == ListEnd::kLeft ? 0 : list->size() - 1));
  storage::ListPop(call.shard->context(), call.caller.db, key, end, 1);
}

// As LMPOP takes them, and replies.
auto PopSeveralAs(Call& call, const PopWords& words) {
  return [&call, &words](const Key& key, const List& list) {
    call.reply->Array(2);
    call.reply->Bulk(key.bytes);
    PopSeveral(call, key, list, words.at_second ? ListEnd::kRight : ListEnd::kLeft, words.count);
  };
}

void PopOrWait(Call& call, ListEnd end) {
  const Args keys = call.argv.subspan(1, call.argv.size() - 2);
  PopFirstOrWait(call, ValueType::kList, keys, call.argv.back(), AsList, [&](const Key& key, const List& list) {
    call.reply->Array(2);
    call.reply->Bulk(key.bytes);
    ReplyElement(call, list.At(end == ListEnd::kLeft ? 0 : list.size() - 1));
    storage::ListPop(call.shard->context(), call.caller.db, key, end, 1);
  });
}

// `timeout_ms`: how long it may wait; nothing: it does not.
void Move(Call& call, ListEnd from_end, ListEnd to_end, std::optional<int64_t> timeout_ms = std::nullopt) {
  const Key from = call.key(1);
  const Key to(call.argv[2]);
  bool refused;
  const std::optional<List> list = AsList(call, FindToWrite(call, from), &refused);
  if (refused) return;
  if (!list) {
    if (!timeout_ms || !Await(call, ValueType::kList, call.argv.subspan(1, 1), *timeout_ms)) call.reply->Null();
    return;
  }
  AsList(call, FindToWrite(call, to), &refused);
  if (refused || !MayLogNew(call)) return;
  ListElement::Scratch scratch;
  const ListElement outermost = list->At(from_end == ListEnd::kLeft ? 0 : list->size() - 1);
  const std::string_view stored = outermost.text(&scratch);
  if (!CheckAddressSpace(call, stored.size() + MemoryToWrite(stored.size(), 1))) return;
  // This is a copy, because the destination may be the same list.
  const std::string element(stored);
  call.reply->Bulk(element);
  // In this order: a list that is its own destination is never empty, and Redis announces it so.
  const std::string_view moved = element;
  storage::ListPush(call.shard->context(), call.caller.db, to, to_end, {&moved, 1});
  storage::ListPop(call.shard->context(), call.caller.db, from, from_end, 1);
}

}  // namespace

void RunLpush(Call& call) { Push(call, ListEnd::kLeft, /*only_if_there=*/false); }
void RunRpush(Call& call) { Push(call, ListEnd::kRight, /*only_if_there=*/false); }
void RunLpushx(Call& call) { Push(call, ListEnd::kLeft, /*only_if_there=*/true); }
void RunRpushx(Call& call) { Push(call, ListEnd::kRight, /*only_if_there=*/true); }
void RunLpop(Call& call) { Pop(call, ListEnd::kLeft); }
void RunRpop(Call& call) { Pop(call, ListEnd::kRight); }
void RunRpoplpush(Call& call) { Move(call, ListEnd::kRight, ListEnd::kLeft); }

void RunLmove(Call& call) {
  ListEnd from;
  ListEnd to;
  if (!ParseEnd(call.argv[3], &from) || !ParseEnd(call.argv[4], &to)) return call.reply->SyntaxError();
  Move(call, from, to);
}

void RunLmpop(Call& call) {
  const std::optional<PopWords> words = ParsePopWords(call, "left", "right");
  if (words && !PopFirst(call, words->keys, AsList, PopSeveralAs(call, *words))) call.reply->NullArray();
}

void RunBlpop(Call& call) { PopOrWait(call, ListEnd::kLeft); }
void RunBrpop(Call& call) { PopOrWait(call, ListEnd::kRight); }

void RunBlmove(Call& call) {
  ListEnd from;
  ListEnd to;
  if (!ParseEnd(call.argv[3], &from) || !ParseEnd(call.argv[4], &to)) return call.reply->SyntaxError();
  const std::optional<int64_t> timeout = ParseTimeout(call, call.argv[5]);
  if (!timeout) return;
  Move(call, from, to, timeout);
}

void RunBrpoplpush(Call& call) {
  const std::optional<int64_t> timeout = ParseTimeout(call, call.argv[3]);
  if (!timeout) return;
  Move(call, ListEnd::kRight, ListEnd::kLeft, timeout);
}

void RunBlmpop(Call& call) {
  const std::optional<PopWords> words = ParsePopWords(call, "left", "right", 2);
  if (!words) return;
  PopFirstOrWait(call, ValueType::kList, words->keys, call.argv[1], AsList, PopSeveralAs(call, *words));
}

}  // namespace skein::node
