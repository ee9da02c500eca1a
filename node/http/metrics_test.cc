#include "node/http/metrics.h"

#include <gtest/gtest.h>

#include <string>

namespace skein::node {
namespace {

bool Has(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

TEST(Metrics, EachFamilyHasItsHelpAndTypeOnce) {
  const std::string text = MetricsOf(
      "# Commandstats\r\n"
      "cmdstat_get:calls=3,usec=1500000,usec_per_call=0.5,rejected_calls=0,failed_calls=1\r\n"
      "cmdstat_client|list:calls=1,usec=2,usec_per_call=2,rejected_calls=0,failed_calls=0\r\n",
      "");
  EXPECT_TRUE(Has(text, "# TYPE redis_commands_total counter"));
  EXPECT_EQ(text.find("# TYPE redis_commands_total"), text.rfind("# TYPE redis_commands_total"));
  EXPECT_TRUE(Has(text, "redis_commands_total{cmd=\"get\"} 3"));
  EXPECT_TRUE(Has(text, "redis_commands_total{cmd=\"client|list\"} 1"));
  EXPECT_TRUE(Has(text, "redis_commands_duration_seconds_total{cmd=\"get\"} 1.5"));
}

TEST(Metrics, LatenciesAreASummary) {
  const std::string text =
      MetricsOf("cmdstat_get:calls=4,usec=20\r\nlatency_percentiles_usec_get:p50=3.5,p99.9=9\r\n", "");
  EXPECT_TRUE(Has(text, "# TYPE redis_latency_percentiles_usec summary"));
  EXPECT_TRUE(Has(text, "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.5\"} 3.5"));
  EXPECT_TRUE(Has(text, "redis_latency_percentiles_usec{cmd=\"get\",quantile=\"0.999\"} 9"));
  EXPECT_TRUE(Has(text, "redis_latency_percentiles_usec_sum{cmd=\"get\"} 20"));
  EXPECT_TRUE(Has(text, "redis_latency_percentiles_usec_count{cmd=\"get\"} 4"));
}

TEST(Metrics, HistogramsHaveAllSteps) {
  const std::string text = MetricsOf(
      "cmdstat_get:calls=9,usec=700000\r\nlatency_histogram_usec_get:count=9,usec=650000,10=3,1000=8\r\n"
      "commit_waits:count=2,usec=3000,5000=2\r\n",
      "");
  EXPECT_TRUE(Has(text, "# TYPE skein_command_duration_seconds histogram"));
  const std::string bucket = "skein_command_duration_seconds_bucket{cmd=\"get\",le=\"";
  for (const char* const step : {"5e-06\"} 0", "1e-05\"} 3", "0.0001\"} 3", "0.001\"} 8", "1\"} 8", "+Inf\"} 9"}) {
    EXPECT_TRUE(Has(text, bucket + step)) << step;
  }
  EXPECT_TRUE(Has(text, "skein_command_duration_seconds_sum{cmd=\"get\"} 0.7"));
  EXPECT_TRUE(Has(text, "skein_command_duration_seconds_count{cmd=\"get\"} 9"));
  EXPECT_TRUE(Has(text, "skein_commit_wait_seconds_bucket{le=\"0.005\"} 2"));
  EXPECT_TRUE(Has(text, "skein_commit_wait_seconds_sum 0.003"));
}

TEST(Metrics, ReplicationIsToldByShard) {
  const std::string text = MetricsOf(
      "replica0:id=a,ip=10.0.0.1,port=7000,durable_offset=5\r\n"
      "replica0_shard1:state=online,received_lsn=70,durable_lsn=60\r\n"
      "flow2:state=connected,lsn=5,primary_lsn=9,last_io_ms=1500,whole=1\r\nflow2_error:a=b\r\n",
      "");
  const std::string replica = "{slave_ip=\"10.0.0.1\",slave_port=\"7000\",shard=\"1\"} ";
  EXPECT_TRUE(Has(text, "skein_replica_log_received" + replica + "70"));
  EXPECT_TRUE(Has(text, "skein_replica_log_durable" + replica + "60"));
  EXPECT_TRUE(Has(text, "skein_flow_log_received{shard=\"2\"} 5"));
  EXPECT_TRUE(Has(text, "skein_flow_log_primary{shard=\"2\"} 9"));
  EXPECT_TRUE(Has(text, "skein_flow_last_io_seconds{shard=\"2\"} 1.5"));
}

TEST(Metrics, NoPercentilesAreWanted) {
  const std::string text = MetricsOf("latency_percentiles_usec_get:\r\nlatency_percentiles_usec_set:p\r\n", "");
  EXPECT_EQ(text.find("quantile"), std::string::npos);
}

TEST(Metrics, LabelsAreEscaped) {
  const std::string text = MetricsOf("role:slave\nmaster_host:a\"b\\c\nmaster_port:1\nmaster_link_status:down\n", "");
  EXPECT_TRUE(Has(text, "redis_master_link_up{master_host=\"a\\\"b\\\\c\",master_port=\"1\"} 0"));
}

TEST(Metrics, LargeCountersKeepTheirDigits) {
  EXPECT_TRUE(
      Has(MetricsOf("total_net_input_bytes:123456789012345\n", ""), "redis_net_input_bytes_total 123456789012345"));
}

TEST(Metrics, WhatIsNoNumberIsLeftOut) {
  const std::string text = MetricsOf("used_memory:much\nconnected_clients:\nmaxclients", "cluster_bus_closes:\r\n");
  EXPECT_EQ(text.find("redis_memory_used_bytes"), std::string::npos);
  EXPECT_EQ(text.find("redis_connected_clients"), std::string::npos);
  EXPECT_EQ(text.find("skein_bus_closes_total"), std::string::npos);
}

TEST(Metrics, QuorumFiguresExistOnlyForAGovernedShard) {
  const std::string starting = MetricsOf("", "cluster_quorum_state:starting\r\ncluster_quorum_voters:0\r\n");
  EXPECT_TRUE(Has(starting, "skein_quorum_state{state=\"starting\"} 1"));
  EXPECT_TRUE(Has(starting, "skein_quorum_state{state=\"on\"} 0"));
  EXPECT_EQ(starting.find("skein_quorum_in_sync_copies"), std::string::npos);
  const std::string on = "cluster_quorum_state:on\r\ncluster_quorum_voters:3\r\ncluster_quorum_in_sync:2\r\n";
  EXPECT_TRUE(Has(MetricsOf("", on), "skein_quorum_in_sync_copies 2"));
  EXPECT_TRUE(Has(MetricsOf("", on + "cluster_quorum_slow_nodes:a,b\r\n"), "skein_quorum_slow_replicas 2"));
  EXPECT_TRUE(Has(MetricsOf("", on + "cluster_quorum_stopped:\r\n"), "skein_quorum_stopped 0"));
  EXPECT_TRUE(Has(MetricsOf("", on + "cluster_quorum_stopped:waiting\r\n"), "skein_quorum_stopped 1"));
}

TEST(Metrics, TheBusSaysWhoDidItsWork) {
  const std::string text = MetricsOf("",
                                     "cluster_bus_reads_inline:7\r\ncluster_bus_reads_offloaded:2\r\n"
                                     "cluster_bus_closes:timeout=3,unused=1\r\ncluster_state:ok\r\n"
                                     "cluster_bus_links_outbound:2\r\ncluster_elections_won:4\r\n"
                                     "cluster_stats_messages_ping_sent:8\r\ncluster_stats_messages_sent:9\r\n");
  EXPECT_TRUE(Has(text, "skein_bus_jobs_total{kind=\"reads\",by=\"bus\"} 7"));
  EXPECT_TRUE(Has(text, "skein_bus_jobs_total{kind=\"reads\",by=\"worker\"} 2"));
  EXPECT_TRUE(Has(text, "skein_bus_closes_total{reason=\"timeout\"} 3"));
  EXPECT_TRUE(Has(text, "redis_cluster_state 1"));
  EXPECT_TRUE(Has(text, "skein_bus_links{direction=\"outbound\"} 2"));
  EXPECT_TRUE(Has(text, "skein_elections_won_total 4"));
  EXPECT_TRUE(Has(text, "redis_cluster_stats_messages_ping_sent 8"));
  EXPECT_TRUE(Has(text, "redis_cluster_messages_sent_total 9"));
}

}  // namespace
}  // namespace skein::node
