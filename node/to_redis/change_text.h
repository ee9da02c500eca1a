// The commands of one record or unit, as they are sent after the RDB. Pure.
#ifndef SKEIN_NODE_TO_REDIS_CHANGE_TEXT_H_
#define SKEIN_NODE_TO_REDIS_CHANGE_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace skein::node {

class ChangeText {
 public:
  using Words = std::span<const std::string_view>;

  // Adds one command, made of `head`, `middle` and `tail`. SELECT precedes it if the previous command was in another
  // database. `db` is a database ID, and the client receives the corresponding database number.
  void Add(uint32_t db, std::initializer_list<std::string_view> head, Words middle = {},
           std::initializer_list<std::string_view> tail = {});
  // Call when a command names this database in its arguments, so that highest_db() covers it.
  void NoteDatabase(uint32_t db);
  // Adds the commands of `other`, and clears it.
  void TakeFrom(ChangeText& other);
  void Clear();

  // Appends the commands to a stream in which database `*selected` is selected (-1: none), as a transaction if there
  // are several. Their text is undefined afterwards, so Clear must follow.
  void MoveTo(std::string* stream, int64_t* selected);
  size_t size() const { return text_.size(); }
  uint32_t highest_db() const { return highest_db_; }

 private:
  // Call before adding commands that begin in this database.
  void Select(uint32_t db);

  std::string text_;
  size_t commands_ = 0;
  uint32_t first_db_ = 0, last_db_ = 0, highest_db_ = 0;
  std::vector<std::string_view> words_;  // scratch
};

}  // namespace skein::node

#endif  // SKEIN_NODE_TO_REDIS_CHANGE_TEXT_H_
