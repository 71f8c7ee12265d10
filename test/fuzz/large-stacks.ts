/** Compose files that are expensive for their size. Tests check their results, and `bench/parsers` their cost. */

import type { ExpectedError } from "../assert-error.ts";

/** Files by their names; those that begin with `compose` are merged in this order. */
export type Files = Readonly<Record<string, string>>;

/** A kind of input that grows in proportion to a number. */
export interface Growing<T> {
  readonly make: (count: number) => T;
  /** The number for about the largest input that is allowed. */
  readonly most: number;
}

/** `count` texts, one after the other. */
export function times(count: number, text: (index: number) => string, separator = ""): string {
  return Array.from({ length: count }, (_, index) => text(index)).join(separator);
}

const SERVICE = "services:\n  a:\n    image: x\n";

function one(most: number, text: (count: number) => string): Growing<Files> {
  return { most, make: (count) => ({ "compose.yaml": text(count) }) };
}

/** `most` fits into the 1 MiB of a request. */
export const LARGE_STACKS: Readonly<Record<string, Growing<Files>>> = {
  keys: one(60_000, (n) => `${SERVICE}    environment:\n${times(n, (i) => `      K${i}: v\n`)}`),
  labels: one(90_000, (n) => `${SERVICE}    labels: {${times(n, (i) => `k${i}: v,`)}}`),
  list: one(490_000, (n) => `${SERVICE}x-list: [${"a,".repeat(n)}]`),
  services: one(5_000, (n) => `services:\n${times(n, (i) => `  s${i}: {image: x}\n`)}`),
  networks: one(
    30_000,
    (n) =>
      `${SERVICE}    networks: [${times(n, (i) => `n${i},`)}]\nnetworks:\n${times(n, (i) => `  n${i}:\n`)}`,
  ),
  mounts: one(
    30_000,
    (n) =>
      `${SERVICE}    volumes: [${times(n, (i) => `"v${i}:/${i}",`)}]\nvolumes:\n${times(n, (i) => `  v${i}:\n`)}`,
  ),
  "depends-on": one(
    5_000,
    (n) =>
      `services:\n${times(n, (i) => `  s${i}: {image: x, depends_on: [s${i + 1}]}\n`)}  s${n}: {image: x}`,
  ),
  extends: one(
    5_000,
    (n) =>
      `services:\n${times(n, (i) => (i % 100 === 0 ? `  s${i}: {image: x}\n` : `  s${i}: {extends: s${i - 1}}\n`))}`,
  ),
  "merge-keys": one(
    50_000,
    (n) => `${SERVICE}x-a: &a {a: 1, b: 2, c: 3}\nx-b:\n${"  - <<: *a\n".repeat(n)}`,
  ),
  anchors: one(50_000, (n) => `${SERVICE}x-a: [${times(n, (i) => `&a${i} v,*a${i},`)}]`),
  nested: one(2_000, (n) => `${SERVICE}x-a: [${`${"[".repeat(95)}${"]".repeat(95)},`.repeat(n)}]`),
  scalar: one(500_000, (n) => `${SERVICE}    command: ${"a ".repeat(n)}`),
  "block-scalar": one(120_000, (n) => `${SERVICE}    user: >\n${"      a\n".repeat(n)}`),
  variables: one(
    7_000,
    (n) => `${SERVICE}    user: "${`${"${A:-".repeat(19)}a${"}".repeat(19)}`.repeat(n)}"`,
  ),
  ports: one(65_000, (n) => `${SERVICE}    ports: ["1-${n}:1-${n}/sctp"]`),
  "same-port": one(50_000, (n) => `${SERVICE}    ports: [${'"10.0.0.1:80:80",'.repeat(n)}]`),
  capabilities: one(
    60_000,
    (n) =>
      `${SERVICE}    cap_add: [${times(n, (i) => `a${i},`)}]\n    cap_drop: [${times(n, (i) => `b${i},`)}]`,
  ),
  documents: one(30_000, (n) => times(n, () => "services: {a: {image: x}}\n", "---\n")),
  "unknown-keys": one(50_000, (n) => `${SERVICE}${times(n, (i) => `    key${i}: v\n`)}`),
  "duplicate-keys": one(100_000, (n) => `${SERVICE}${"    a: v\n".repeat(n)}`),
  "syntax-errors": one(100_000, (n) => `${SERVICE}${"    a: @b\n".repeat(n)}`),
  files: {
    most: 10_000,
    make: (n) =>
      Object.fromEntries(
        Array.from({ length: n }, (_, i) => [`compose${i}.yaml`, `${SERVICE}    user: u${i}`]),
      ),
  },
  "dot-env": {
    most: 50_000,
    make: (n) => ({ "compose.yaml": SERVICE, ".env": times(n, (i) => `A${i}="\${B:-b}"\n`) }),
  },
  "env-file": {
    most: 100_000,
    make: (n) => ({ "compose.yaml": `${SERVICE}    env_file: e`, e: times(n, (i) => `A${i}=b\n`) }),
  },
};

const exceeds = (...mentions: readonly string[]): ExpectedError => ({
  reason: "limit-exceeded",
  mentions,
});

/** Small files that stand for far more than the limits allow, and the reason for which each is refused. */
export const BOMBS: Readonly<Record<string, readonly [files: Files, why: ExpectedError]>> = {
  aliases: [
    {
      "compose.yaml": `x-0: &a0 [1]\n${times(12, (i) => `x-${i + 1}: &a${i + 1} [${`*a${i},`.repeat(9)}]\n`)}`,
    },
    exceeds("compose.yaml:7:", "500000 values"),
  ],
  "merged-aliases": [
    {
      "compose.yaml": `x-0: &a0 {a: 1}\n${times(30, (i) => `x-${i + 1}: &a${i + 1} {<<: [*a${i}, *a${i}]}\n`)}`,
    },
    exceeds("500000 values"),
  ],
  "long-aliases": [
    { "compose.yaml": `x-a: &a ${"a".repeat(100_000)}\nx-b: [${"*a,".repeat(1_000)}]` },
    exceeds("32 MiB"),
  ],
  extended: [
    {
      "compose.yaml": `${SERVICE}    user: ${"a".repeat(100_000)}\n${times(1_000, (i) => `  s${i}: {extends: a}\n`)}`,
    },
    exceeds("32 MiB"),
  ],
  "extends-chain": [
    {
      "compose.yaml": `services:\n  s0: {image: x}\n${times(101, (i) => `  s${i + 1}: {extends: s${i}}\n`)}`,
    },
    exceeds("s101", "100 services"),
  ],
  included: [
    {
      "compose.yaml": `include: [${"b.yaml,".repeat(1_000)}]`,
      "b.yaml": `x-a: ${"a".repeat(100_000)}`,
    },
    exceeds("32 MiB"),
  ],
  "volume-labels": [
    {
      "compose.yaml": `${SERVICE}    volumes: [${times(1_000, (i) => `"vol:/${i}",`)}]\nvolumes: {vol: {labels: {a: ${"a".repeat(100_000)}}}}`,
    },
    exceeds("32 MiB"),
  ],
  "inherited-variable": [
    {
      "compose.yaml": `services:\n${times(500, (i) => `  s${i}: {image: x, environment: [A]}\n`)}`,
      ".env": `A=${"a".repeat(100_000)}`,
    },
    exceeds("32 MiB"),
  ],
  "port-ranges": [
    { "compose.yaml": `${SERVICE}    ports: [${'"1-65535",'.repeat(10_000)}]` },
    exceeds("compose.yaml:4:", "500000 values"),
  ],
  brackets: [
    { "compose.yaml": `a: ${"[".repeat(500_000)}` },
    exceeds("compose.yaml:1:10", "100 levels"),
  ],
  dashes: [{ "compose.yaml": `a:\n${"- ".repeat(200_000)}` }, exceeds("100 levels")],
  indentation: [
    { "compose.yaml": times(1_000, (i) => `${" ".repeat(i)}a:\n`) },
    exceeds("compose.yaml:10", "100 levels"),
  ],
  "deep-aliases": [
    { "compose.yaml": `x-0: &a0 1\n${times(200, (i) => `x-${i + 1}: &a${i + 1} [*a${i}]\n`)}` },
    exceeds("100 levels"),
  ],
  "own-alias": [{ "compose.yaml": "a: &a [*a]" }, { reason: "dependency-cycle", mentions: ["*a"] }],
  "deep-variables": [
    { "compose.yaml": `${SERVICE}    user: "${"${A:-".repeat(100_000)}"` },
    exceeds("20 deep"),
  ],
  "long-key": [{ "compose.yaml": `? ${"a".repeat(5_000)}\n: b` }, exceeds("4096")],
};

/** The names of the files that are merged. */
export function composeFilesOf(files: Files): readonly string[] {
  return Object.keys(files).filter((name) => name.startsWith("compose"));
}
