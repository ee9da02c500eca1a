#include "node/forward/agenda.h"

#include "node/forward/link.h"

namespace skein::node {

Agenda::Agenda(EventLoop* loop, Connections* connections, Broker* broker)
    : loop_(loop), connections_(connections), broker_(broker), timer_(loop, [this] { OnTimer(); }) {}

void Agenda::Sleep(const ClientSession& s, int64_t ms) {
  constexpr uint64_t kResolutionMs = 5;
  sleepers_[s.st.id] = loop_->now_mono_ms() + ms;
  if (!loop_->stopped()) timer_.Repeat(kResolutionMs);
}

void Agenda::WakeSleepers() {
  for (const auto& [id, until_ms] : sleepers_) due_.Push(id);
  sleepers_.clear();
}

void Agenda::OnTimer() {
  std::erase_if(sleepers_, [this](const auto& sleeper) {
    if (sleeper.second > loop_->now_mono_ms()) return false;
    due_.Push(sleeper.first);
    return true;
  });
  if (sleepers_.empty()) timer_.Stop();
}

void Agenda::Remove(Link* link) {
  std::erase(links_, link);
  std::erase_if(markers_, [link](const Marker& marker) { return marker.link == link; });
}

void Agenda::Run() {
  for (; marker_passed(); markers_.pop_front())
    markers_.front().link->Put(LinkFrameType::kClose, markers_.front().channel);
  for (size_t left = due_.size(); left > 0; --left) {
    ClientSession* const s = connections_->Find(due_.front());
    due_.Pop();
    if (s == nullptr) continue;
    connections_->Continue(s->st.id);
    if (s->relay != nullptr) static_cast<ScheduledRelay&>(*s->relay).Run();
  }
  // One at a time out of the list, because transmitting adds and removes others.
  for (size_t left = links_.size(); left > 0 && !links_.empty(); --left) {
    Link* const link = links_.front();
    links_.erase(links_.begin());
    link->Transmit();
  }
}

}  // namespace skein::node
