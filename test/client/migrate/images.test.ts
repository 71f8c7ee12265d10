import assert from "node:assert/strict";
import {
  planImage,
  type ImageFacts,
  type ImageOnHost,
} from "../../../client/migrate/core/images.ts";

const ID = `sha256:${"a".repeat(64)}`;
const DIGEST = `sha256:${"b".repeat(64)}`;

const host = (hostname: string, more: Partial<ImageOnHost> = {}): ImageOnHost => ({
  hostname,
  architecture: "amd64",
  id: "",
  isNamed: false,
  digests: [],
  ...more,
});

function planned(reference: string, hosts: readonly ImageOnHost[], more: Partial<ImageFacts> = {}) {
  const facts = { reference, services: ["web"], runningOn: ["m1"], hosts, isPullable: false };
  const { name, copies, blockers } = planImage({ ...facts, ...more });
  return { name, copies: copies.map(({ from, to }) => `${from}>${to}`), blockers: blockers.length };
}

describe("migrate: an image migrated to Docker", () => {
  it("that is pinned to its id gets a tag on every host of its architecture", () => {
    const hosts = [host("m1", { id: ID }), host("m2"), host("pi", { architecture: "arm64" })];
    assert.deepEqual(planned(`site:1@${ID}`, hosts), {
      name: "site:skep-aaaaaaaaaaaa",
      copies: ["m1>m1", "m1>m2"],
      blockers: 0,
    });
  });

  it("is treated as locally built despite a digest from containerd's store", () => {
    const hosts = [host("m1", { id: ID, isNamed: true, digests: [`site@${ID}`] }), host("m2")];
    assert.deepEqual(planned(`site:1@${ID}`, hosts).copies, ["m1>m1", "m1>m2"]);
  });

  it("that only some hosts have under its tag is copied from one that runs it", () => {
    const hosts = [
      host("m0", { id: DIGEST, isNamed: true }),
      host("m1", { id: ID, isNamed: true }),
      host("m2"),
    ];
    assert.deepEqual(planned("site:1", hosts), { name: "site:1", copies: ["m1>m2"], blockers: 0 });
  });

  it("stays as it is if a registry serves it, or the hosts that run it have pulled it", () => {
    const name = `site:1@${DIGEST}`;
    const same = { name, copies: [], blockers: 0 };
    const pulled = host("m1", { id: ID, isNamed: true, digests: [`site@${DIGEST}`] });
    assert.deepEqual(planned(name, [host("m1")], { isPullable: true }), same);
    assert.deepEqual(planned(name, [pulled, host("m2")]), same);
  });

  it("blocks the move if a host that runs it could not get it again", () => {
    assert.equal(planned(`site:1@${DIGEST}`, [host("m1")]).blockers, 1);
    assert.equal(planned(`site:1@${DIGEST}`, [host("m1")], { runningOn: [] }).blockers, 0);
  });
});
