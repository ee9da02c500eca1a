// A document as its key stores it: the text if that fits into a block, or else a zero byte and the Link of a tree.
#ifndef SKEIN_STORAGE_MODULES_JSON_DOCUMENT_H_
#define SKEIN_STORAGE_MODULES_JSON_DOCUMENT_H_

#include <cstddef>
#include <cstring>
#include <span>
#include <string>
#include <string_view>

#include "storage/modules/json/edit.h"
#include "storage/modules/json/node.h"
#include "storage/modules/json/value.h"
#include "storage/modules/module_type.h"

namespace skein::storage::json {

// Indexes into JsonType().effects().
inline constexpr size_t kSetEffect = 0, kEditEffect = 1;

// A null link for plain text, and for a missing key.
inline Link TreeOf(std::string_view stored) {
  Link head;
  if (stored.starts_with('\0')) std::memcpy(&head, stored.data() + 1, sizeof(head));
  return head;
}
inline constexpr size_t kStoredTreeSize = 1 + sizeof(Link);
inline void StoreTree(const Link& head, char* stored) {
  stored[0] = '\0';
  std::memcpy(stored + 1, &head, sizeof(head));
}

inline Value RootOf(std::string_view stored) {
  return stored.starts_with('\0') ? Value(TreeOf(stored)) : Value(stored);
}

// Creates or replaces the document. `text` is canonical.
void SetDocument(ModuleValue& document, std::string_view text);
void EditDocument(ModuleValue& document, const Edit& edit);

// A private copy of a document, which shares the original's nodes.
class Draft final : public ModuleValue {
 public:
  explicit Draft(std::string_view stored = {}) : stored_(stored) { Share(TreeOf(stored_)); }
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;
  ~Draft() { Drop(TreeOf(stored_)); }

  Value root() const { return RootOf(stored_); }

  std::span<char> bytes() override { return stored_; }
  char* Resize(size_t size) override {
    stored_.resize(size);
    return stored_.data();
  }
  void DropLater(std::string_view value) override { Drop(TreeOf(value)); }

 private:
  std::string stored_;
};

}  // namespace skein::storage::json

#endif  // SKEIN_STORAGE_MODULES_JSON_DOCUMENT_H_
