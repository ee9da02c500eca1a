#include "tests/sim/released.h"

#include <google/protobuf/unknown_field_set.h>

#include <string>

#include "glog/logging.h"
#include "proto/bus.pb.h"
#include "proto/node_state.pb.h"

namespace skein::sim {
namespace {

constexpr int kHidden = 1000;  // is added to the number of a field

// The first field of NodeRecord that the release does not know.
int FirstUnknown(Release release) { return release == Release::kFirst ? 23 : 25; }

// Gives each field the number that `renumber` tells; 0: it is left out. The others stay as and where they are.
template <typename Renumber>
void Rewrite(std::string* record, Renumber renumber) {
  google::protobuf::UnknownFieldSet in, out;
  if (!in.ParseFromString(*record)) return;
  for (int i = 0; i < in.field_count(); ++i) {
    const auto& field = in.field(i);
    const int number = renumber(field.number());
    if (number == 0) continue;
    if (field.type() == google::protobuf::UnknownField::TYPE_VARINT) {
      out.AddVarint(number, field.varint());
    } else if (field.type() == google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) {
      *out.AddLengthDelimited(number) = field.length_delimited();
    }
  }
  CHECK(out.SerializeToString(record));
}

void Hide(Release release, std::string* record) {
  Rewrite(record, [&](int number) { return number < FirstUnknown(release) ? number : number + kHidden; });
}

// What is not hidden is what the engine says of itself, which that release would not.
void Show(Release release, std::string* record) {
  Rewrite(record, [&](int number) {
    return number < FirstUnknown(release) ? number : number > kHidden ? number - kHidden : 0;
  });
}

template <typename Change>
void ForRecords(proto::BusMessage* m, Change change) {
  if (m->has_hello()) change(m->mutable_hello()->mutable_record());
  if (m->has_welcome()) change(m->mutable_welcome()->mutable_record());
  if (m->has_records()) {
    for (std::string& record : *m->mutable_records()->mutable_record()) change(&record);
  }
  if (m->has_vote_request()) change(m->mutable_vote_request()->mutable_primary());
}

bool HasRecords(const proto::BusMessage& m) {
  return m.has_hello() || m.has_welcome() || m.has_records() || m.has_vote_request();
}

}  // namespace

bus::MessagePtr ReadBy(Release release, const bus::MessagePtr& message) {
  if (!HasRecords(*message)) return message;
  auto m = std::make_shared<proto::BusMessage>(*message);
  ForRecords(m.get(), [release](std::string* record) { Hide(release, record); });
  return m;
}

bus::MessagePtr SaidBy(Release release, const bus::MessagePtr& message, bool knows_slots) {
  if (!HasRecords(*message)) return message;
  auto m = std::make_shared<proto::BusMessage>(*message);
  ForRecords(m.get(), [release](std::string* record) { Show(release, record); });
  if (release != Release::kFirst || !knows_slots) return m;
  if (m->has_hello()) m->mutable_hello()->set_fresh(false);
  if (m->has_welcome()) m->mutable_welcome()->set_fresh(false);
  return m;
}

bus::StatePtr WrittenBy(Release release, const bus::StatePtr& state) {
  if (state == nullptr) return nullptr;
  auto written = std::make_shared<proto::NodeState>(*state);
  Show(release, written->mutable_own_record());
  for (proto::KnownNode& node : *written->mutable_nodes()) Show(release, node.mutable_record());
  if (release == Release::kFirst) written->clear_newcomer();
  return written;
}

}  // namespace skein::sim
