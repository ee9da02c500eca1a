#include "bus/engine/audit.h"

#include <gtest/gtest.h>

#include "bus/tests/rig.h"

namespace skein::bus {
namespace {

// Audits an engine as if it had left out the effects of type `Omitted` after a change of its epoch.
template <typename Omitted>
absl::Status AuditWithout() {
  Rig rig;
  rig.Tick();
  rig.PersistAll();
  const size_t before = rig.effects.size();
  EXPECT_EQ(rig.Do(SetConfigEpochCommand{5}), "OK");
  EngineAudit audit;
  for (size_t i = 0; i < rig.effects.size(); ++i) {
    if (i < before || !std::holds_alternative<Omitted>(rig.effects[i])) audit.Observe(rig.effects[i]);
  }
  return audit.Check(*rig.engine);
}

TEST(Audit, AcceptsAChangeThatIsSavedAndPublished) { EXPECT_TRUE(AuditWithout<NoteEffect>().ok()); }

TEST(Audit, FindsAnUnsavedChange) {
  EXPECT_EQ(AuditWithout<PersistEffect>().message(), "the own record has changed, but no write is scheduled");
}

TEST(Audit, FindsAnUnpublishedChange) {
  EXPECT_EQ(AuditWithout<PublishEffect>().message(), "a member has changed, but no snapshot is scheduled");
}

}  // namespace
}  // namespace skein::bus
