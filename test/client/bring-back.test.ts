import assert from "node:assert/strict";
import { mustLackNothing } from "../../cli/commands/backup/offsite-restore.ts";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { notPlaced, retiredNodes } from "../../client/hosts/bring-back.ts";
import { errorWith } from "../assert-error.ts";

const AGENT = { Service: "agent", Slot: 0 };
const RESTORED_AT = "2027-01-01T00:00:00Z";

const volume = (Name: string, NodeID: string, ...Users: readonly object[]) => ({
  Name,
  NodeID,
  Node: "w1",
  Users,
});
const node = (ID: string, Labels = {}, CreatedAt = RESTORED_AT) => ({
  ID,
  CreatedAt,
  Spec: { Labels },
});

function apiWith(nodes: readonly object[], Volumes: readonly object[]): never {
  const answers: Readonly<Record<string, unknown>> = {
    "/nodes": nodes,
    "/services": [
      { Spec: { Name: "agent" }, BackupCoverage: { Schedule: "@daily" } },
      { Spec: { Name: "cache" } },
    ],
    "/skep/v1/volumes": { SkippedNodes: [], Volumes },
  };
  return { request: async ({ path }: { readonly path: string }) => answers[path] } as never;
}

describe("the end of a restore after a disaster", () => {
  it("fails for the saved volumes of global services that no new node has got", async () => {
    const api = apiWith(
      [node("new")],
      [
        volume("own", "new", AGENT),
        volume("own", "recovered"),
        volume("own", "lost", AGENT),
        volume("own", "retired", AGENT),
        volume("unsaved", "lost", { Service: "cache", Slot: 0 }),
        { ...volume(imageVolumeAt("agent.0", "", "/tmp"), "lost", AGENT), IsEmpty: true },
      ],
    );
    const unplaced = await notPlaced(api, ({ NodeID }) => NodeID !== "retired");
    assert.deepEqual(unplaced, ["volume own of the former node w1 (lost)"]);
    assert.throws(
      () => mustLackNothing({ images: [], volumes: [], unplaced }),
      errorWith({
        code: "failed-precondition",
        mentions: [
          "volume own of the former node w1 (lost)",
          "with its images.",
          "swarm backup recover",
        ],
      }),
    );
  });

  it("excuses only nodes that are known to have been removed before the loss", async () => {
    const volumes = ["lost", "retired"].map((id) => volume("own", id, AGENT));
    const retiredWith = async (...nodes: readonly object[]) => [
      ...(await retiredNodes(apiWith(nodes, volumes), Date.parse(RESTORED_AT))),
    ];
    const lost = node("lost", { "skep.replaces": "earlier" }, "2026-01-01T00:00:00Z");
    assert.deepEqual(await retiredWith(node("new"), lost), ["retired"]);
    assert.deepEqual(await retiredWith(node("new", { "skep.replaces": "other" })), []);
  });
});
