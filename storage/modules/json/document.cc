#include "storage/modules/json/document.h"

#include <algorithm>

#include "storage/modules/json/tree.h"

namespace skein::storage::json {
namespace {

void EditPlainText(ModuleValue& document, std::span<char> bytes, const Edit& edit) {
  const std::string_view text(bytes.data(), bytes.size());
  const Value target = edit.offset != 0 ? Value::StartingAt(text.data() + edit.offset, text.data() + text.size())
                                        : *Locate(Value(text), edit.location);
  std::string buffer;
  const auto [erased, inserted] = ChangeOf(target, edit, &buffer);
  const size_t offset = erased.data() - text.data(), tail = text.size() - offset - erased.size();
  const size_t size = offset + inserted.size() + tail;
  if (size > kBlockBytes) return SetDocument(document, std::string(text).replace(offset, erased.size(), inserted));
  char* const at = (size > text.size() ? document.Resize(size) : bytes.data()) + offset;
  if (size != text.size()) std::memmove(at + inserted.size(), at + erased.size(), tail);
  std::copy(inserted.begin(), inserted.end(), at);
  if (size < text.size()) document.Resize(size);
}

void DropRemoved(ModuleValue& document, const Links& removed) {
  for (const Link& link : removed) {
    if (link.node == nullptr || link.node->width == 0) {
      Drop(link);
    } else {
      char stored[kStoredTreeSize];
      StoreTree(link, stored);
      document.DropLater({stored, sizeof(stored)});
    }
  }
}

}  // namespace

void SetDocument(ModuleValue& document, std::string_view text) {
  if (const std::string_view old = document.view(); TreeOf(old).node != nullptr) document.DropLater(old);
  if (text.size() > kBlockBytes) return StoreTree(NewTree(text), document.Resize(kStoredTreeSize));
  std::memcpy(document.Resize(text.size()), text.data(), text.size());
}

void EditDocument(ModuleValue& document, const Edit& edit) {
  if (edit.replaces_root()) return SetDocument(document, edit.text);
  const std::span<char> bytes = document.bytes();
  Link head = TreeOf({bytes.data(), bytes.size()});
  if (head.node == nullptr) return EditPlainText(document, bytes, edit);
  Links removed;
  EditTree(&head, edit, &removed);
  StoreTree(head, bytes.data());
  DropRemoved(document, removed);
  if (HasShrunk(head)) SetDocument(document, Value(head).ToText());
}

}  // namespace skein::storage::json
