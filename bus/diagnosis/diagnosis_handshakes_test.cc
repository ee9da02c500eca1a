#include "bus/diagnosis/diagnosis_testing.h"

namespace skein::bus {
namespace {

TEST_F(Diagnosis, AdvisesMoreThreadsForWaitingHandshakesOnlyWithSpareCores) {
  Make(3, 6);
  proto::NodeStatus::Handshakes* const handshakes = accounts_[1].mutable_handshakes();
  handshakes->set_waiting(900);
  handshakes->set_abandoned(3);
  handshakes->set_io_threads(2);
  handshakes->set_cores(8);
  handshakes->set_backlog_ms(100);
  EXPECT_EQ(Codes(), Lines{});
  handshakes->set_backlog_ms(5000);
  ASSERT_EQ(Codes(), Lines{"links-missing"});
  EXPECT_EQ(First().text, "h:7001 has had TLS handshakes waiting for 5 s (900 now, 3 abandoned since it started)");
  EXPECT_NE(First().fix.find("raise bus-io-threads to 4"), std::string::npos);
  handshakes->set_cores(2);
  EXPECT_NE(First().fix.find("would not help"), std::string::npos);
}

TEST_F(Diagnosis, ARejectedCertificateExplainsOnlyTheLinksOfBothEnds) {
  Make(3, 6);
  const auto lose_link = [this](size_t node) {
    accounts_[node].set_members(6);
    accounts_[node].set_linked(4);
  };
  topology_.nodes[0].bus_port = 17000;
  accounts_[1].mutable_handshakes()->set_rejected("h:17000");
  lose_link(0);
  lose_link(1);
  EXPECT_EQ(Codes(), Lines{"tls-rejected"});
  lose_link(2);
  EXPECT_EQ(Codes(), (Lines{"tls-rejected", "links-missing"}));
}

TEST_F(Diagnosis, AReplicaThatItsCertificateIsolatesIsNotToldToChangeItsPassword) {
  Make(3, 6);
  topology_.nodes[0].bus_port = 17000;
  accounts_[3].set_auth_refused(true);
  ASSERT_EQ(Codes(), Lines{"replica-auth"});
  accounts_[3].mutable_handshakes()->set_rejected("h:17000");
  EXPECT_EQ(Codes(), Lines{"tls-rejected"});
}

}  // namespace
}  // namespace skein::bus
