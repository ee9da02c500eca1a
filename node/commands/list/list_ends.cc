// The commands that put elements at an end of a list, or take them from there.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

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
  if (refused) return;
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

// The arguments of LMOVEM and BLMOVEM.
struct BatchMove {
  ListEnd from = ListEnd::kLeft, to = ListEnd::kLeft;
  int64_t count = 1;
  bool exactly = false;
  bool keeps_order = false;  // BULK; with OBO, the elements are pushed in the order in which they were popped
  std::optional<int64_t> timeout_ms;
};

// Writes the error if it returns nothing.
std::optional<BatchMove> ParseBatchMove(Call& call, bool blocking) {
  const auto refuse = [&call](std::string_view error = "ERR syntax error") {
    call.reply->Error(error);
    return std::nullopt;
  };
  BatchMove move;
  if (!ParseEnd(call.argv[3], &move.from) || !ParseEnd(call.argv[4], &move.to)) return refuse();
  if (blocking) move.timeout_ms = ParseTimeout(call, call.argv[5]);
  if (blocking && !move.timeout_ms) return std::nullopt;
  const Args options = call.argv.subspan(blocking ? 6 : 5);
  if (options.empty()) return move;
  move.exactly = IsWord(options[0], "exactly");
  if (options.size() != 3 || !(move.exactly || IsWord(options[0], "count"))) return refuse();
  if (!ParseInt64(options[1], &move.count) || move.count < 1) return refuse("ERR count should be greater than 0");
  move.keeps_order = IsWord(options[2], "bulk");
  if (!move.keeps_order && !IsWord(options[2], "obo")) return refuse();
  return move;
}

// Copies `count` elements at one end into *text, and returns views of them from left to right. If there is no memory
// for moving them, writes the error and returns none.
std::vector<std::string_view> CopyListEnd(Call& call, const List& list, ListEnd end, uint64_t count,
                                          std::string* text) {
  const uint64_t first = end == ListEnd::kLeft ? 0 : list.size() - count;
  ListElement::Scratch scratch;
  size_t bytes = 0;
  list.ForEach(first, first + count, [&](const ListElement& element) {
    bytes += element.text(&scratch).size();
    return true;
  });
  std::vector<std::string_view> elements;
  if (!CheckAddressSpace(call, bytes + MemoryToWrite(bytes, count))) return elements;
  elements.reserve(count);
  text->resize(bytes);
  char* at = text->data();
  list.ForEach(first, first + count, [&](const ListElement& element) {
    at += elements.emplace_back(at, element.text(&scratch).copy(at, std::string_view::npos)).size();
    return true;
  });
  return elements;
}

// `elements` are in the order in which they are pushed, and `size` is the length of the source.
void ApplyBatchMove(Call& call, const BatchMove& move, Args elements, uint64_t size) {
  const Key from = call.key(1), to(call.argv[2]);
  const auto pop = [&](ListEnd end) {
    storage::ListPop(call.shard->context(), call.caller.db, from, end, elements.size());
  };
  const auto push = [&] { storage::ListPush(call.shard->context(), call.caller.db, to, move.to, elements); };
  if (from.bytes != to.bytes || move.from != move.to || move.keeps_order || elements.size() == 1) {
    push();
    pop(move.from);
  } else if (elements.size() < size) {
    // The elements are reversed in place, so popping afterwards would remove the new ones.
    pop(move.from);
    push();
  } else {
    // The whole list is reversed. Emptying it first would delete the key and its TTL.
    push();
    pop(move.from == ListEnd::kLeft ? ListEnd::kRight : ListEnd::kLeft);
  }
}

void MoveBatch(Call& call, bool blocking) {
  const std::optional<BatchMove> move = ParseBatchMove(call, blocking);
  if (!move) return;
  bool refused;
  const std::optional<List> list = AsList(call, FindToWrite(call, call.key(1)), &refused);
  if (refused) return;
  const auto wanted = static_cast<uint64_t>(move->count);
  if (!list || (move->exactly && list->size() < wanted)) {
    if (!move->timeout_ms || !Await(call, ValueType::kList, call.argv.subspan(1, 1), *move->timeout_ms))
      call.reply->NullArray();
    return;
  }
  AsList(call, FindToWrite(call, Key(call.argv[2])), &refused);
  if (refused) return;
  std::string text;
  std::vector<std::string_view> elements = CopyListEnd(call, *list, move->from, std::min(wanted, list->size()), &text);
  if (elements.empty()) return;
  // The reply has the order of the destination.
  if (move->from == move->to && !move->keeps_order) std::ranges::reverse(elements);
  call.reply->Array(elements.size());
  for (const std::string_view element : elements) call.reply->Bulk(element);
  if (move->to == ListEnd::kLeft) std::ranges::reverse(elements);
  ApplyBatchMove(call, *move, elements, list->size());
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

void RunLmovem(Call& call) { MoveBatch(call, /*blocking=*/false); }
void RunBlmovem(Call& call) { MoveBatch(call, /*blocking=*/true); }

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
