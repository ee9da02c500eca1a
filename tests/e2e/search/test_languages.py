"""Words and tags are found in every spelling that the language of the index considers the same."""

import pytest

from conftest import skein_only
from support.admin_tool import Factory
from support.followers import standalone
from support.harness import Node
from support.searches import info, keys, run

pytestmark = skein_only


def index_texts(make_node: Factory, options: str, *texts: str) -> Node:
    node = standalone(make_node)
    run(node, "FT.CREATE i %s SCHEMA t TEXT g TAG SORTABLE" % options)
    for number, text in enumerate(texts):
        node.call("HSET", number, "t", text, "g", text)
    return node


def find(node: Node, value: str, query: str = "$q") -> list[int]:
    return [int(key) for key in keys(node, "i", query, "PARAMS", 2, "q", value)]


@pytest.mark.parametrize("language, forms", [
    ("russian", ["красный", "красная"]), ("spanish", ["información", "informaciones"]),
    ("portuguese", ["informação", "informações"]), ("french", ["installer", "installées"])])
def test_folding_accents_loses_no_form_of_a_word(make_node: Factory, language: str, forms: list[str]) -> None:
    node = index_texts(make_node, "FOLDACCENTS LANGUAGE " + language, *("x " + form for form in forms))
    for form in forms:
        assert find(node, form) == find(node, "x-" + form) == [0, 1]
        assert str(run(node, "FT.SEARCH i %s RETURN 1 t HIGHLIGHT" % form)).count("<b>") == 2
    node.call("DEL", 0, 1)
    assert find(node, forms[0]) == [] and int(info(node, "i")["num_terms"]) == 0


def test_a_word_without_its_accents_finds_other_forms(make_node: Factory) -> None:
    node = index_texts(make_node, "FOLDACCENTS LANGUAGE french", "élèves", "installée")
    assert (find(node, "eleve"), find(node, "installees")) == ([0], [1])


def test_turkish_has_two_letters_i(make_node: Factory) -> None:
    node = index_texts(make_node, "LANGUAGE turkish", "IŞIK", "ışık", "Işık", "İZMİR", "izmir", "işik")
    for query in "$q", '"$q"', "$q*", "@g:{$q}":
        assert find(node, "ışık", query) == find(node, "IŞIK", query) == [0, 1, 2]
        assert find(node, "İzmir", query) == [3, 4]


@pytest.mark.parametrize("term", ["wi-fi", "node.js", "aujourd'hui", "โทรศัพท์มือถือ", "メモリUSB"])
def test_a_term_of_several_pieces_finds_its_synonyms(make_node: Factory, term: str) -> None:
    node = index_texts(make_node, "", term, "other")
    run(node, "FT.SYNUPDATE i group other", term)
    assert find(node, term) == find(node, "other") == [0, 1]


def test_a_stop_word_separates_ideographs(make_node: Factory) -> None:
    node = index_texts(make_node, "", "東京", "東a京", "東 x 京")
    assert find(node, "東京") == find(node, "東京", '"$q"') == [0]
    assert find(node, "東a京") == find(node, "東a京", '"$q"') == [1]
    assert run(node, 'FT.SEARCH i "東a京" RETURN 1 t HIGHLIGHT')[2][1].decode() == "<b>東a京</b>"


def test_a_prefix_completes_a_stop_word_too(make_node: Factory) -> None:
    node = index_texts(make_node, "", "Light tent for hiking", "Light bag", "维生素A")
    text = "light tent for hiking"
    assert [find(node, text[:end], "$q*") for end in range(9, len(text))] == [[0]] * (len(text) - 9)
    assert (find(node, "light te", "$q*"), find(node, "fo", "$q*"), find(node, "维生素A", "$q*")) == ([0], [], [2])


def test_folding_accents_makes_no_stop_words(make_node: Factory) -> None:
    node = index_texts(make_node, "FOLDACCENTS LANGUAGE french", "un thé vert", "un café vert")
    assert find(node, "thé") == find(node, "thé vert") == find(node, "thé vert", '"$q"') == [0]


def test_a_stop_word_does_not_require_its_synonyms(make_node: Factory) -> None:
    node = index_texts(make_node, "", "red shoes")
    run(node, "FT.SYNUPDATE i group it informatics")
    assert find(node, "it red") == [0]


def test_a_backslash_separates_the_parts_of_a_path(make_node: Factory) -> None:
    node = index_texts(make_node, "", r"C:\Users\bob")
    assert find(node, "bob") == find(node, r"C:\Users\bob") == find(node, r"C:\Users\bob", '"$q"') == [0]


@pytest.mark.parametrize("options, other", [("", "CAFE\u0301"), ("FOLDACCENTS", "cafe")])
def test_a_facet_counts_the_tags_that_its_filter_finds(make_node: Factory, options: str, other: str) -> None:
    node = index_texts(make_node, options, "café", other)
    _, (_, tag, _, count) = run(node, "FT.AGGREGATE i * GROUPBY 1 @g REDUCE COUNT 0 AS n")
    assert count == b"2" and find(node, tag.decode(), "@g:{$q}") == [0, 1]


def test_an_empty_language_is_that_of_the_index(make_node: Factory) -> None:
    node = index_texts(make_node, "LANGUAGE_FIELD language", "tents")
    node.call("HSET", 0, "language", "")
    assert find(node, "tent") == [0]


@pytest.mark.parametrize("fields", ["RETURN 1 t", ""])
def test_highlighting_stems_a_document_in_its_own_language(make_node: Factory, fields: str) -> None:
    node = index_texts(make_node, "LANGUAGE_FIELD l", "les chevaux", "two chevals")
    node.call("HSET", 0, "l", "french")
    reply = run(node, "FT.SEARCH i cheval HIGHLIGHT " + fields)
    texts = [dict(zip(content[::2], content[1::2]))[b"t"] for content in reply[2::2]]
    assert sorted(texts) == [b"les <b>chevaux</b>", b"two <b>chevals</b>"]
    assert not fields or all(len(content) == 2 for content in reply[2::2])


def test_the_words_before_a_prefix_find_their_synonyms(make_node: Factory) -> None:
    node = index_texts(make_node, "", "tv stand for corners", "radio stand")
    run(node, "FT.SYNUPDATE i group tv television")
    assert [find(node, text, "$q*") for text in ("television sta", "television stand fo", "the fo")] == [[0], [0], []]
    run(node, "FT.SYNUPDATE i group radio")
    assert find(node, "television sta", "$q*") == [0, 1]


@pytest.mark.parametrize("query, value", [("%$q%", "sel a tent"), ("*$q*", "a ten"), ("~$q", "the")])
def test_no_query_requires_a_stop_word(make_node: Factory, query: str, value: str) -> None:
    assert find(index_texts(make_node, "", "We sell a tent!"), value, query) == [0]


@pytest.mark.parametrize("text", ["โปรแกรม", "ข้อมูล", "สามารถ", "เปิดโปรแกรม", "ร้านอาหารญี่ปุ่น", "รองเท้าวิ่ง"])
def test_every_beginning_of_a_thai_text_finds_it(make_node: Factory, text: str) -> None:
    node = index_texts(make_node, "", text, "ภาษา")
    assert [find(node, text[:end], "$q*") for end in range(2, len(text) + 1)] == [[0]] * (len(text) - 1)


@pytest.mark.parametrize("query, value", [("*$q", "ाया"), ("*$q*", "ाय"), ("*$q", "ा-है")])
def test_a_suffix_keeps_its_first_vowel_sign(make_node: Factory, query: str, value: str) -> None:
    assert find(index_texts(make_node, "", "गय है", "बनाया है", "संख्या"), value, query) == [1]


@pytest.mark.parametrize("options", ["", "FOLDACCENTS"])
def test_romanian_is_stemmed_in_both_spellings(make_node: Factory, options: str) -> None:
    node = index_texts(make_node, options + " LANGUAGE romanian", "folosește", "foloseşte", "folosesc", "tipăriți")
    assert [find(node, word) for word in ("folosesc", "folosește", "tipărit")] == [[0, 1, 2], [0, 1, 2], [3]]


@pytest.mark.parametrize("options, text, prefix", [
    ("STOPWORDS 1 มา", "กระเป๋า", "มาก"), ("STOPWORDS 1 ว่า", "งาน", "ว่าง"), ("", "👩 💻", "👩\u200d💻"),
    ("", "tent", "\ufe0f")])
def test_a_prefix_does_not_find_a_text_without_it(make_node: Factory, options: str, text: str, prefix: str) -> None:
    assert 0 not in find(index_texts(make_node, options, text), prefix, "$q*")
