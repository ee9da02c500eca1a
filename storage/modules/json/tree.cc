#include "storage/modules/json/tree.h"

#include <algorithm>
#include <string>
#include <utility>

#include "storage/modules/json/name_index.h"
#include "storage/modules/json/sequence.h"

namespace skein::storage::json {
namespace {

// Bounds the search within a block.
uint32_t MaxBlockItems(bool object) { return object ? 32 : 256; }

Links StringLeaves(std::string_view escaped) {
  Links leaves;
  while (!escaped.empty()) {
    const StringPrefix prefix = PrefixOf(escaped, kBlockBytes);
    leaves.push_back(NewBlock(prefix.unescaped, {escaped.substr(0, prefix.escaped)}));
    escaped.remove_prefix(prefix.escaped);
  }
  return leaves;
}

// Leaves one label for each member, so that a leaf can always be split. Returns the next free label.
uint64_t AssignLabels(Links* leaves, uint64_t label) {
  for (Link& leaf : *leaves) leaf.label = std::exchange(label, label + leaf.count);
  return label;
}

// Cuts text into nodes.
class TreeBuilder {
 public:
  explicit TreeBuilder(std::string_view text) : at_(text.data()), limit_(at_ + text.size()) {}

  Link TakeLargeValue() {
    const char* const start = at_++;
    if (*start == '"') {
      at_ = SkipString(start, limit_);
      const Link content = NewSequence(StringLeaves({start + 1, at_ - 1}));
      return NewNode(NodeKind::kString, {&content, 1});
    }
    const bool object = *start == '{';
    Links leaves = TakeItems(object);
    ++at_;
    AssignLabels(&leaves, 0);
    const Link index = object ? NewNameIndex(leaves) : Link();
    const Link links[] = {NewSequence(std::move(leaves)), index};
    return object ? NewNode(NodeKind::kObject, links) : NewNode(NodeKind::kArray, {links, 1});
  }

  // Up to a closing bracket, or to the end of text that ends in a comma.
  Links TakeItems(bool object) {
    Links leaves;
    std::string_view run;
    uint32_t count = 0;
    const auto finish_block = [&] {
      if (count > 0) leaves.push_back(NewBlock(std::exchange(count, 0), {run, ","}));
    };
    while (at_ != limit_ && *at_ != ']' && *at_ != '}') {
      const char* const item = at_;
      if (object) at_ = SkipString(at_, limit_) + 1;
      // Looking only one block ahead keeps the work linear in deeply nested text.
      const char* const end = SkipValue(at_, at_ + std::min<size_t>(limit_ - at_, kBlockBytes));
      if (static_cast<size_t>(end - at_) == kBlockBytes) {
        finish_block();
        const std::string_view prefix(item, at_);
        const Link head = TakeLargeValue();
        leaves.push_back(NewNode(NodeKind::kLargeItem, {&head, 1}, {prefix}));
      } else {
        if (count > 0 && static_cast<size_t>(end - run.data()) >= kBlockBytes) finish_block();
        run = {count == 0 ? item : run.data(), end};
        if (++count == MaxBlockItems(object)) finish_block();
        at_ = end;
      }
      if (*at_ == ',') ++at_;
    }
    finish_block();
    return leaves;
  }

 private:
  const char* at_;
  const char* const limit_;
};

// Changes one large value, whose head is not shared.
class HeadEditor {
 public:
  static void Apply(Link* head, LocationView location, const Edit& edit, Links* removed) {
    HeadEditor editor(Own(head), removed);
    if (!location.empty()) {
      editor.EditItem(location.front(), location.subspan(1), edit);
    } else if (edit.kind == Edit::Kind::kAppend) {
      editor.AppendToString(Inside(edit.text));
    } else if (edit.kind == Edit::Kind::kInsert) {
      editor.Insert(edit.position, edit.text);
    } else {
      editor.Erase(edit.position, edit.position + edit.count);
    }
    Refresh(head);
  }

 private:
  HeadEditor(Node* head, Links* removed)
      : object_(head->kind == NodeKind::kObject),
        sequence_(head->links()[0]),
        index_(object_ ? &head->links()[1] : nullptr),
        removed_(removed) {}

  static bool IsBlock(const Link& leaf) { return leaf.node->kind == NodeKind::kBlock; }
  // Where the item at this position starts in the bytes of a leaf.
  static size_t OffsetOf(const Leaf& leaf, uint32_t position) {
    if (position == leaf.end()) return leaf.node->size;
    uint32_t commas = position - leaf.first;
    return SkipItems(leaf.node->data(), leaf.node->data() + leaf.node->size, &commas) - leaf.node->data();
  }
  bool FitsBlock(size_t bytes, size_t count) const { return bytes <= kBlockBytes && count <= MaxBlockItems(object_); }

  void AppendToString(std::string_view escaped) {
    const Leaf last = LeafAt(sequence_, sequence_.count);
    const std::string text = std::string(last.node->bytes()).append(escaped);
    ReplaceLeaves(&sequence_, last.first, last.end(), StringLeaves(text), removed_);
  }

  void EditItem(uint32_t position, LocationView below, const Edit& edit) {
    const Leaf leaf = LeafAt(sequence_, position);
    if (!IsBlock(leaf)) return EditLargeItem(leaf, below, edit);
    std::string buffer;
    const Value item = Value::InLeaf(leaf, position - leaf.first, object_);
    const TextChange change = ChangeOf(*Locate(item, below), edit, &buffer);
    const std::string_view bytes = leaf.node->bytes();
    const size_t offset = change.erased.data() - bytes.data(), erased = change.erased.size();
    if (bytes.size() - erased + change.inserted.size() > kBlockBytes) {
      return Rewrite(leaf.first, leaf.end(), leaf.count,
                     {bytes.substr(0, offset), change.inserted, bytes.substr(offset + erased)});
    }
    ChangeLeaf(&sequence_, position, [&](Link* block) { SpliceBlock(block, offset, erased, change.inserted); });
  }

  void EditLargeItem(const Leaf& leaf, LocationView below, const Edit& edit) {
    if (below.empty() && edit.kind == Edit::Kind::kSet) {
      return Rewrite(leaf.first, leaf.end(), 1, {leaf.node->bytes(), edit.text, ","});
    }
    Node* item = nullptr;
    ChangeLeaf(&sequence_, leaf.first, [&](Link* link) {
      item = Own(link);
      Apply(item->links().data(), below, edit, removed_);
      Refresh(link);
    });
    const Link& value = item->links()[0];
    if (HasShrunk(value)) Rewrite(leaf.first, leaf.end(), 1, {item->bytes(), Value(value).ToText(), ","});
  }

  void Insert(uint32_t position, std::string_view container) {
    const uint32_t count = Value(container).size();
    const Leaf leaf = LeafAt(sequence_, position);
    const bool between_leaves = position == leaf.first || position == leaf.end();
    if (between_leaves && !(IsBlock(leaf) && FitsBlock(leaf.text_size + container.size() - 1, leaf.count + count))) {
      return Rewrite(position, position, count, {Inside(container), ","});
    }
    const std::string_view bytes = leaf.node->bytes();
    const size_t offset = OffsetOf(leaf, position);
    Rewrite(leaf.first, leaf.end(), leaf.count + count,
            {bytes.substr(0, offset), Inside(container), ",", bytes.substr(offset)});
  }

  void Erase(uint32_t first, uint32_t last) {
    const Leaf left = LeafAt(sequence_, first), right = LeafAt(sequence_, last - 1);
    Rewrite(left.first, right.end(), (first - left.first) + (right.end() - last),
            {left.node->bytes().substr(0, OffsetOf(left, first)), right.node->bytes().substr(OffsetOf(right, last))});
  }

  // Replaces whole leaves by the text of `count` items.
  void Rewrite(uint32_t first, uint32_t last, uint32_t count, std::initializer_list<std::string_view> parts) {
    size_t size = 0;
    for (const std::string_view part : parts) size += part.size();
    if (count > 0 && FitsBlock(size, count)) {
      Replace(first, last, {NewBlock(count, parts)});
    } else {
      std::string text;
      text.reserve(size);
      for (const std::string_view part : parts) text.append(part);
      Replace(first, last, TreeBuilder(text).TakeItems(object_));
    }
    JoinAt(first + count);
    JoinAt(first);
  }

  // Joins the blocks on both sides of a position, if they fit into one.
  void JoinAt(uint32_t position) {
    if (position == 0 || position == sequence_.count) return;
    const Leaf left = LeafAt(sequence_, position - 1), right = LeafAt(sequence_, position);
    const uint32_t count = left.count + right.count;
    if (right.first != position || !IsBlock(left) || !IsBlock(right) ||
        !FitsBlock(left.text_size + right.text_size, count))
      return;
    Replace(left.first, right.end(), {NewBlock(count, {left.node->bytes(), right.node->bytes()})});
  }

  void Replace(uint32_t first, uint32_t last, Links leaves) {
    bool out_of_labels = false;
    if (object_) {
      const Leaf start = LeafAt(sequence_, first);
      out_of_labels = AssignLabels(&leaves, start.label + (first - start.first)) > UINT32_MAX;
      if (!out_of_labels) UpdateNameIndex(index_, LeavesBetween(first, last), leaves);
    }
    ReplaceLeaves(&sequence_, first, last, std::move(leaves), removed_);
    if (out_of_labels) Relabel();
  }

  Links LeavesBetween(uint32_t first, uint32_t last) const {
    Links leaves;
    for (; first < last; first += leaves.back().count) leaves.push_back(LeafAt(sequence_, first));
    return leaves;
  }

  // Needed once in about four billion additions to an object.
  void Relabel() {
    Links leaves = LeavesBetween(0, sequence_.count);
    for (const Link& leaf : leaves) Share(leaf);
    AssignLabels(&leaves, 0);
    removed_->push_back(std::exchange(*index_, NewNameIndex(leaves)));
    removed_->push_back(std::exchange(sequence_, NewSequence(std::move(leaves))));
  }

  const bool object_;
  Link& sequence_;
  Link* const index_;
  Links* const removed_;
};

}  // namespace

Link NewTree(std::string_view text) { return TreeBuilder(text).TakeLargeValue(); }

void EditTree(Link* head, const Edit& edit, Links* removed) { HeadEditor::Apply(head, edit.location, edit, removed); }

}  // namespace skein::storage::json
