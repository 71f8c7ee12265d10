import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { parse } from "yaml";
import { inMergeOrder } from "../../dashboard/core/file-order.ts";
import { CONFLICT_START } from "../../dashboard/core/merge-text.ts";
import { mergeYaml } from "../../dashboard/core/merge-yaml.ts";

const WEB = "# The shop\nservices:\n  web:\n    image:   'web:1' # pinned\n    user: a\n";
const OLD = "\n  # Unused\n  old:\n    image: old\n";

/** The text with one side of each conflict. */
const resolved = (text: string, side: "$1" | "$2"): string =>
  text.replaceAll(/^<{7}.*\n([^]*?)^={7}\n([^]*?)^>{7}.*\n?/gm, side);

type Tree = string | { readonly [key: string]: Tree };

const LEAVES = new Map<string, (indent: string) => string>([
  ["1", () => " '1'"],
  ["2", () => ' "2" # two'],
  ["a\n# b\n", (indent) => ` |\n${indent} a\n${indent} # b`],
]);

function textOf(tree: Tree, step: string, indent = ""): string {
  return Object.entries(tree)
    .map(([key, value]) => {
      const above = key === "b" ? `\n${indent}# about b\n` : "";
      const rest =
        typeof value === "string"
          ? `${LEAVES.get(value)!(indent)}\n`
          : `\n${textOf(value, step, indent + step)}`;
      return `${above}${indent}${key}:${rest}`;
    })
    .join("");
}

/** `tree` with `value` at `path`, or without that key. No mapping is left empty. */
function edited(tree: Tree | undefined, path: readonly string[], value?: Tree): Tree | undefined {
  const [key, ...rest] = path;
  if (key === undefined) return value;
  const { [key]: old, ...others } = typeof tree === "object" ? tree : {};
  const child = edited(old, rest, value);
  if (child !== undefined) return { ...(typeof tree === "object" && tree), [key]: child };
  return Object.keys(others).length > 0 ? others : undefined;
}

/** The merge of the values, or a throw for a conflict. */
function expected(base?: Tree, mine?: Tree, theirs?: Tree): Tree | undefined {
  if (isDeepStrictEqual(base, mine)) return theirs;
  if (isDeepStrictEqual(base, theirs) || isDeepStrictEqual(mine, theirs)) return mine;
  assert.ok(typeof base === "object" && typeof mine === "object" && typeof theirs === "object");
  const entries = Object.keys({ ...mine, ...theirs }).flatMap((key) => {
    const value = expected(base[key], mine[key], theirs[key]);
    return value === undefined ? [] : [[key, value] as const];
  });
  assert.ok(entries.length > 0);
  return Object.fromEntries(entries);
}

describe("a merge of a draft with a later deployment", () => {
  it("reports a conflict if the deployment has added to a service that the draft deletes", () => {
    const theirs = `${WEB}${OLD}    deploy: { replicas: 0 }\n`;
    const merged = mergeYaml(WEB + OLD, WEB, theirs);
    assert.deepEqual([resolved(merged, "$1"), resolved(merged, "$2")], [WEB, theirs]);
  });

  it("merges adjacent keys, and keeps comments and layout", () => {
    const mine = (text: string): string => text.replace("web:1", "web:2").replace("Unused", "Old");
    const theirs = (text: string): string => `${text.replace("user: a", "user: b")}# End\n`;
    const base = WEB + OLD;
    assert.equal(mergeYaml(base, mine(base), theirs(base)), mine(theirs(base)));
  });

  it("merges a list of variables by name, and no other list", () => {
    const merged = (key: string, ...sides: readonly string[]): string => {
      const [base, mine, theirs] = sides.map(
        (side) => `${key}:\n${side.replaceAll(/(\S+) ?/g, "- $1\n")}`,
      );
      return mergeYaml(base!, mine!, theirs!);
    };
    assert.equal(
      merged("environment", "A=1 B=1", "A=2 B=1", "A=1 B=2"),
      "environment:\n- A=2\n- B=2\n",
    );
    assert.ok(merged("environment", "A=1", "B=1 A=1", "A=1 B=2").includes(CONFLICT_START));
    assert.ok(merged("command", "a b c", "x b c", "a b y").includes(CONFLICT_START));
  });

  for (const [what, base, mine, theirs] of [
    ["a draft that is not valid", "a: 1\nb: 1\n", "a: [\nb: 1\n", "a: 1\nb: 2\n"],
    ["an alias whose anchor is gone", "a: &x 1\nb: 1\n", "a: 1\nb: 1\n", "a: &x 1\nb: *x\n"],
    ["another indentation", "a:\n  b: 1\n", "a:\n    b: 1\n", "a:\n  b: 1\n  c: 1\n"],
    ["several documents", "a: 1\n---\nb: 1\n", "a: 2\n---\nb: 1\n", "a: 1\n---\nb: 2\n"],
    ["a text that ends in blank lines", "a: 1\n", "a: |+\n  x\n", "a: 1\n\nb: 1\n"],
  ] as const)
    it(`keeps both versions of ${what}`, () => {
      const merged = mergeYaml(base, mine, theirs);
      assert.deepEqual([resolved(merged, "$1"), resolved(merged, "$2")], [mine, theirs]);
    });

  it("has exactly the changes of both sides, or else a conflict", () => {
    const path = fc.array(fc.constantFrom("a", "b", "c", "d"), { minLength: 2, maxLength: 4 });
    const edit = fc.tuple(path, fc.constantFrom(...LEAVES.keys(), undefined));
    const edits = (maxLength: number) => fc.array(edit, { minLength: 1, maxLength });
    const after = (tree: Tree, all: readonly (readonly [string[], Tree | undefined])[]): Tree =>
      all.reduce<Tree>((now, [at, value]) => edited(now, at, value) ?? now, tree);
    const sorted = (tree: Tree): Tree =>
      typeof tree === "string"
        ? tree
        : Object.fromEntries(
            Object.keys(tree)
              .toSorted()
              .map((key) => [key, sorted(tree[key]!)]),
          );
    const steps = fc.constantFrom("  ", "    ");
    return fc.assert(
      fc.property(edits(12), edits(3), edits(3), steps, (first, own, other, step) => {
        const base = after({ a: "1" }, first);
        const [mine, theirs] = [after(base, own), after(base, other)];
        const text = (tree: Tree): string => textOf(sorted(tree), step);
        const merged = mergeYaml(text(base), text(mine), text(theirs));
        if (merged.includes(CONFLICT_START)) {
          assert.throws(() => expected(base, mine, theirs));
          return;
        }
        const wanted = expected(base, mine, theirs)!;
        assert.deepEqual(parse(merged), wanted);
        assert.deepEqual(merged.split("\n").toSorted(), text(wanted).split("\n").toSorted());
      }),
      { numRuns: 1_000 },
    );
  });
});

describe("uploaded Compose files", () => {
  it("begin with the base file and end with the override file", () => {
    for (const paths of [
      ["compose.yaml", "compose.prod.yaml", "compose.override.yaml"],
      ["docker-compose.yml", "db.yml", "docker-compose.override.yml"],
      ["shop.yaml", "shop.prod.yaml"],
    ]) {
      const files = paths.map((path) => ({ path }));
      assert.deepEqual(inMergeOrder(files.toReversed()), files);
    }
  });
});
