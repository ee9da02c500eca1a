#include <string>
#include <string_view>
#include <utility>

#include "gtest/gtest.h"
#include "storage/search/aggregate/store_testing.h"
#include "storage/search/schema/schema_testing.h"

namespace skein::storage::search::aggregate {
namespace {

class AggregateExpression : public ::testing::Test {
 protected:
  AggregateExpression() { store_.SetHash("k", {{"n", "6"}, {"s", "École"}, {"a-b", "7"}}); }

  void Expect(std::initializer_list<std::pair<std::string_view, std::string_view>> cases) {
    for (const auto& [text, expected] : cases) EXPECT_EQ(Evaluate(text), expected) << text;
  }

 private:
  std::string Evaluate(std::string_view text) {
    const std::string_view arguments[] = {"*", "APPLY", text, "AS", "x", "PARAMS", "2", "p", "2.5"};
    const absl::StatusOr<Request> request = ParseRequest(store_.index().definition(), arguments);
    QueryBudget budget;
    const absl::StatusOr<Result> result = request.ok() ? store_.Run(*request, 1, budget) : request.status();
    return result.ok() ? DescribeValue(result->rows.at(0).values.back()) : std::string(result.status().message());
  }

  TestStore store_{DefineIndex("i SCHEMA n NUMERIC s TAG none NUMERIC a-b NUMERIC")};
};

TEST_F(AggregateExpression, Operators) {
  Expect({{" 1 + 2*3 ", "7"},
          {"(1+2)*3", "9"},
          {"@n-1-2", "3"},
          {"@n/2/3", "1"},
          {"2^3^2", "512"},
          {"-2^2", "-4"},
          {"2^-1*4", "2"},
          {"7.5%2", "1.5"},
          {"1%0", "nan"},
          {"1/0", "inf"},
          {"+inf+-inf", "nan"},
          {".5e1", "5"},
          {"@a\\-b*$p", "17.5"},
          {"1<2==2>=2", "1"},
          {"1||0&&0", "1"},
          {"0||5", "1"},
          {"2&&''", "0"},
          {"!0+1", "2"},
          {"'10'<'9'", "1"},
          {"'10'<=9", "0"},
          {"@s!=1", "1"},
          {"0/0==0/0", "0"},
          {"'it\\'s'==\"it's\"", "1"}});
}

TEST_F(AggregateExpression, SkipsBranchesThatAreNotTaken) {
  Expect({{"@s*2", "Could not convert `École` to a number"},
          {"0&&@s*2", "0"},
          {"1||@s*2", "1"},
          {"1+case(@n>5,2,@s*2)", "3"},
          {"case(0,@s*2,case(1,'a','b'))", "a"}});
}

TEST_F(AggregateExpression, MissingValuesAreNull) {
  Expect({{"@none", "null"},
          {"@none+1", "null"},
          {"upper(@none)", "null"},
          {"@none<1", "0"},
          {"@none>=1", "0"},
          {"@none!=1", "1"},
          {"@none==NULL", "1"},
          {"exists(@none)", "0"},
          {"exists(@n)", "1"},
          {"format('%s',@none)", "(null)"}});
}

TEST_F(AggregateExpression, Functions) {
  Expect({{"ABS(-2)", "2"},
          {"ceil(-0.5)", "0"},
          {"floor(-0.5)", "-1"},
          {"log(exp(0))", "0"},
          {"log2(8)", "3"},
          {"sqrt('9')", "3"},
          {"sqrt(@s)", "nan"},
          {"lower(@s)", "école"},
          {"upper('é\xffz')", "É\xffZ"},
          {"strlen(@s)", "6"},
          {"startswith(@s,'Éc')", "1"},
          {"startswith(@s,'c')", "0"},
          {"contains('aaaaa','aa')", "2"},
          {"contains('ab','')", "3"},
          {"substr('abcde',1,2)", "bc"},
          {"substr('abcde',-3,-1)", "cd"},
          {"substr('abc',-4,inf)", ""},
          {"substr('abc',1,inf)", "bc"},
          {"substr('abc',1,-inf)", ""},
          {"format('%s%%%s',@n,'x')", "6%x"},
          {"split(' a, b ,,c')", "[a,b,c]"},
          {"split('_a;b|c_',';|','_')", "[a,b,c]"},
          {"to_number('10')>'9'", "1"},
          {"to_str(10)>'9'", "0"},
          {"geodistance('0,0','1,0')", "111226.3"},
          {"geodistance(0,0,'1,0')", "111226.3"},
          {"geodistance(0,0,1,0)", "111226.3"},
          {"geodistance(0,0)", "nan"}});
}

TEST_F(AggregateExpression, Times) {
  Expect({{"timefmt(1709211723)", "2024-02-29T13:02:03Z"},
          {"timefmt(-1,'%Y')", "1969"},
          {"timefmt(1e300)", "null"},
          {"timefmt(0,'%9999Y')", "null"},
          {"minute(1709211723)", "1709211720"},
          {"hour(1709211723)", "1709211600"},
          {"day(-1)", "-86400"},
          {"month(1709211723)", "1706745600"},
          {"dayofweek(1709211723)", "4"},
          {"dayofmonth(1709211723)", "29"},
          {"dayofyear(1709211723)", "59"},
          {"monthofyear(1709211723)", "1"},
          {"year(1709211723)", "2024"},
          {"parsetime('2024-02','%Y-%m')", "1706745600"},
          {"parsetime('03 +0200','%H %z')", "3600"},
          {"parsetime('x','%Y')", "null"}});
}

TEST_F(AggregateExpression, Errors) {
  Expect({{"", "Syntax error at offset 0 near ''"},
          {"1 + * 2", "Syntax error at offset 4 near '* 2'"},
          {"(1", "Syntax error at offset 2 near ''"},
          {"1 2\r\n",
           "Syntax error at offset 2 near '2?"
           "?'"},
          {"n+1", "Syntax error at offset 0 near 'n+1'"},
          {"\"a\\", "Syntax error at offset 0 near '\"a\\'"},
          {"@other", "Property `other` not loaded nor in pipeline"},
          {"$q", "No such parameter `q`"},
          {"f(1)", "Unknown function name 'f'"},
          {"abs()", "Wrong number of arguments for function 'abs'"},
          {"matched_terms()", "The function `matched_terms` is not supported"},
          {"format('%s')", "Not enough arguments for format"},
          {"format('%')", "The function `format` supports only %s and %%"}});
}

TEST_F(AggregateExpression, LimitsDepthButNotChains) {
  for (const char c : {'(', '!', '-'})
    Expect({{std::string(100'000, c), "The expression is nested more than 128 levels deep"}});
  std::string chain = "0";
  for (int i = 0; i < 1000; ++i) chain += "+1";
  Expect({{chain, "1000"}});
}

}  // namespace
}  // namespace skein::storage::search::aggregate
