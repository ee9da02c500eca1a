"""Computes the vectors of ops/bench search and their exact neighbours, and measures faiss.

It runs in the conda environment of faiss, and prints JSON:  data COUNT FILE  |  faiss COUNT ROUNDS
The vectors are a latent semantic analysis of WordNet's definitions. The queries are definitions that are not stored.
"""

import collections
import json
import os
import pathlib
import re
import statistics
import sys
import time
from typing import Any

import faiss
import numpy as np
import scipy.sparse

from benchmarks import vector_plan as plan
from benchmarks import wordnet

CACHE = pathlib.Path.home() / ".cache" / "skein-bench" / ("wordnet-%d.npz" % plan.DIMENSIONS)


def _analyze() -> dict[str, Any]:
    ordered = list(wordnet.definitions())
    shuffled = [ordered[at] for at in np.random.default_rng(1).permutation(len(ordered))]
    texts = [sorted(set(re.findall("[a-z]{2,}", ("%s %s" % (one.word, one.text)).lower()))) for one in shuffled]
    uses = collections.Counter(word for text in texts for word in text)
    useful = sorted(word for word, count in uses.items() if 3 <= count < len(texts) // 20)
    column_of = {word: column for column, word in enumerate(useful)}
    rows, columns = np.array([(row, column_of[word]) for row, text in enumerate(texts)
                              for word in text if word in column_of]).T
    weights = np.log([len(texts) / uses[word] for word in useful]).astype(np.float32)
    matrix = scipy.sparse.csr_matrix((weights[columns], (rows, columns)), (len(texts), len(useful)))
    # Two power iterations approximate the space of the leading singular vectors.
    basis = np.random.default_rng(2).standard_normal((len(useful), plan.DIMENSIONS), np.float32)
    for _ in range(2):
        basis = np.linalg.qr(matrix.T @ (matrix @ basis))[0]
    long_enough = np.diff(matrix.indptr) >= 3
    vectors = (matrix @ basis)[long_enough]
    return {"vectors": (vectors / np.linalg.norm(vectors, axis=1, keepdims=True)).astype("<f4"),
            "topics": np.array([one.topic for one in shuffled])[long_enough]}


def _load() -> tuple[Any, Any, Any]:
    """Returns the unit vectors, their topics and the queries."""
    if not CACHE.exists():
        CACHE.parent.mkdir(parents=True, exist_ok=True)
        partial = CACHE.with_suffix(".%d.npz" % os.getpid())
        np.savez(partial, **_analyze())
        partial.replace(CACHE)
    saved = np.load(CACHE)
    vectors = saved["vectors"]
    return vectors, saved["topics"], vectors[-plan.QUERIES:]


def data(count: int, file: str) -> dict[str, Any]:
    """Writes the documents' vectors and then the queries to the file."""
    vectors, topics, queries = _load()
    np.concatenate([vectors[:2 * count], queries]).tofile(file)
    ranks = np.random.default_rng(3).integers(0, plan.RANKS, 2 * count)

    def exact(members: Any) -> dict[str, Any]:
        similarity = queries @ vectors[members].T
        # Whatever ties with the last neighbour is also a correct answer.
        return {"members": members.tolist(), "nearest": [
            members[row >= np.sort(row)[-plan.NEIGHBOURS:].min(initial=1) - 1e-5].tolist() for row in similarity]}

    cases = {"fresh": np.arange(count), "replaced": np.array(plan.replacements(count)),
             "shrunk": np.array(plan.survivors(count))}
    for name, one in plan.FILTERS.items():
        cases[name] = np.flatnonzero(ranks[:count] < one.below if one.topic is None else topics[:count] == one.topic)
    return {"topics": topics[:2 * count].tolist(), "ranks": ranks.tolist(),
            "exact": {name: exact(members) for name, members in cases.items()}}


def measure_faiss(count: int, rounds: int) -> dict[str, Any]:
    vectors, _, queries = _load()
    faiss.omp_set_num_threads(1)
    index = faiss.IndexHNSWFlat(plan.DIMENSIONS, plan.M, faiss.METRIC_INNER_PRODUCT)
    index.hnsw.efConstruction = plan.EF_CONSTRUCTION
    began = time.thread_time()
    index.add(vectors[:count])
    insert_us = (time.thread_time() - began) * 1e6 / count
    curve = []
    for window in plan.WINDOWS:
        index.hnsw.efSearch = window
        times = []
        for _ in range(rounds):
            began = time.thread_time()
            hits = index.search(queries, plan.NEIGHBOURS)[1]
            times.append((time.thread_time() - began) * 1e6 / len(queries))
        curve.append({"ef": window, "cpu_us": statistics.median(times), "hits": hits.tolist()})
    return {"insert_us": insert_us, "bytes": len(faiss.serialize_index(index)) / count, "curve": curve,
            "build": "%s %s" % (faiss.__version__, faiss.get_compile_options().strip())}


if __name__ == "__main__":
    mode, size, argument = sys.argv[1:]
    json.dump(data(int(size), argument) if mode == "data" else measure_faiss(int(size), int(argument)), sys.stdout)
