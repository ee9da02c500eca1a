// Collects the edits of one command to one key. Nothing changes before Commit, which cannot fail.
// Whatever returns false here has written an error reply.
#ifndef SKEIN_NODE_COMMANDS_JSON_JSON_WRITER_H_
#define SKEIN_NODE_COMMANDS_JSON_JSON_WRITER_H_

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "node/commands/json/json_lookup.h"
#include "storage/base/types.h"
#include "storage/modules/json/document.h"

namespace skein::node {

class JsonWriter {
 public:
  explicit JsonWriter(Call& call, size_t key_argument = 1)
      : call_(call), key_(call.key(key_argument)), original_(call) {}

  bool Open();
  bool Spend(size_t work) { return original_.Spend(work); }

  // These three include the edits so far. Views of an edited document last until the next call of root or Select.
  bool exists() const { return original_.exists() || edited(); }
  json::Value root();
  bool Select(const json::Path& path, json::Matches* matches) { return original_.SelectIn(root(), path, matches); }

  // The document as it was at the start of the command.
  JsonKey& original() { return original_; }
  bool edited() const { return compacted_ || !edits_.empty(); }

  // Visits matches of the unedited document from last to first, so that an edit leaves the remaining locations valid.
  // A match that repeats or contains a visited one is shown with its edits.
  bool ForEach(const json::Matches& matches, absl::FunctionRef<bool(size_t index, const json::Match&)> visit);

  // Visits matches of the unedited document without storing them. An edit must not move or change another match.
  bool SelectEach(const json::Path& path, json::MatchVisitor visit);
  // Call between matches. Once the edits outweigh the document, keeps only their result, which Commit then logs whole.
  // Invalidates kept texts, and views of an edited document.
  void Compact();

  // The texts are canonical, and must last until Commit. See json::Edit.
  std::string_view Keep(std::string text) { return texts_.emplace_front(std::move(text)); }
  void SetRoot(std::string_view text);
  bool Set(const json::Match& value, std::string_view text);
  // Applies KeepOutermost first.
  bool SetAll(json::Matches* values, std::string_view text);
  bool Insert(const json::Match& container, uint32_t position, std::string_view items);
  // `name` is escaped, and the object lacks it.
  bool AddMember(const json::Match& object, std::string_view name, std::string_view text);
  bool Append(const json::Match& string, std::string_view text) { return Add(json::Edit::Kind::kAppend, string, text); }
  void Erase(json::LocationView container, uint32_t position, uint32_t count);
  // `values` are a result of KeepOutermost, without the root.
  void EraseAll(const json::Matches& values);

  // Does nothing if there are no edits.
  void Commit(std::string_view event);
  void DeleteKey(std::string_view event);

 private:
  bool Add(json::Edit::Kind kind, const json::Match& target, std::string_view text);

  Call& call_;
  const storage::Key key_;
  JsonKey original_;
  absl::InlinedVector<json::Edit, 1> edits_;  // only the first may replace the root
  std::forward_list<std::string> texts_;
  std::optional<json::Draft> draft_;
  bool compacted_ = false;                 // the draft includes edits that are no longer listed
  size_t drafted_ = 0;                     // edits that the draft includes
  size_t base_size_ = 0, added_size_ = 0;  // their sum bounds the size of the result
  size_t checked_memory_ = size_t{64} << 10;
};

// Whether `inner` equals `outer` or lies within it.
bool IsWithin(const json::Location& inner, const json::Location& outer);
// Drops the matches within other matches, and sorts the rest from last to first.
void KeepOutermost(json::Matches* matches);

}  // namespace skein::node

#endif  // SKEIN_NODE_COMMANDS_JSON_JSON_WRITER_H_
