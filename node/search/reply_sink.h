// Lets the search library write to a client.
#ifndef SKEIN_NODE_SEARCH_REPLY_SINK_H_
#define SKEIN_NODE_SEARCH_REPLY_SINK_H_

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/resp/reply.h"
#include "storage/search/reply/sink.h"

namespace skein::node {

class SearchReplySink final : public storage::search::reply::Sink {
 public:
  SearchReplySink(ReplyWriter* reply, storage::search::reply::Form form) : Sink(form), reply_(*reply) {}

  void Array(size_t size) override { reply_.Array(size); }
  void Bulk(std::string_view bytes) override { reply_.Bulk(bytes); }
  void Integer(int64_t number) override { reply_.Integer(number); }
  void Null() override { reply_.Null(); }

 private:
  void SimpleString(std::string_view text) override { reply_.Status(text); }
  void Resp3Map(size_t pairs) override { reply_.Map(pairs); }
  void Resp3Set(size_t size) override { reply_.Set(size); }
  void Resp3Double(double number) override { reply_.Double(number); }

  ReplyWriter& reply_;
};

}  // namespace skein::node

#endif  // SKEIN_NODE_SEARCH_REPLY_SINK_H_
