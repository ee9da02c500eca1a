#include "node/util/time_histogram.h"

#include <gtest/gtest.h>

namespace skein::node {
namespace {

TEST(TimeHistogram, CountsUpToTheEndOfAStep) {
  TimeHistogram histogram;
  EXPECT_EQ(histogram.Text(), "count=0,usec=0");
  histogram.Add(5'000, 1);
  histogram.Add(5'001, 1);
  histogram.Add(10'000, 2);
  EXPECT_EQ(histogram.Text(), "count=4,usec=30,5=1,10=4");
}

TEST(TimeHistogram, WhatTakesLongerThanTheLastStepIsCountedAllTheSame) {
  TimeHistogram histogram;
  histogram.Add(1'000'000'001, 3);
  EXPECT_EQ(histogram.Text(), "count=3,usec=3000000");
}

TEST(TimeHistogram, LoopsAddUp) {
  TimeHistogram one, other;
  one.Add(40'000, 1);
  other.Add(40'000, 2);
  other.Add(70'000, 1);
  one.Join(other);
  EXPECT_EQ(one.Text(), "count=4,usec=190,50=3,100=4");
}

}  // namespace
}  // namespace skein::node
