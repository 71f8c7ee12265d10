import assert from "node:assert/strict";
import { hostnameOf, successions, toPromote } from "../../client/hosts/replacement-nodes.ts";
import type { Node } from "../../contract/api/types.ts";

/** A name that ends with `*` is a manager's. */
const nodes = (names: string) =>
  names.split(" ").map((name) => {
    const Spec = { Role: name.endsWith("*") ? "manager" : "worker" };
    return { ID: name, Description: { Hostname: name.replace("*", "") }, Spec } as Node;
  });

function plan(lost: string, fresh: string): readonly [string, string] {
  const pairs = successions(nodes(lost), nodes(fresh));
  const text = pairs.map(
    (pair) => `${hostnameOf(pair.lost)}>${pair.replacement ? hostnameOf(pair.replacement) : "-"}`,
  );
  return [text.join(" "), toPromote(pairs, nodes(fresh)).map(hostnameOf).join(" ")];
}

describe("the new machines of a lost swarm", () => {
  it("succeed the nodes of their names, and then the managers", () => {
    assert.deepEqual(plan("a* b* c* w", "x* w c y"), ["a>x b>y c>c w>w", "y c"]);
  });

  it("become no more managers than there were, and an odd number", () => {
    assert.deepEqual(plan("a* b* c* w", "w* a b c"), ["a>a b>b c>c w>w", "a b"]);
    assert.deepEqual(plan("a* b* c*", "x* y"), ["a>x b>y c>-", ""]);
  });
});
