import assert from "node:assert/strict";
import { notPlaced } from "../../client/hosts/bring-back.ts";

describe("the end of a restore after a disaster", () => {
  it("names the saved volumes of global services that no new node has got", async () => {
    const volume = (Name: string, NodeID: string, ...Users: readonly object[]) => ({
      Name,
      NodeID,
      Node: "w1",
      Users,
    });
    const answers: Readonly<Record<string, unknown>> = {
      "/nodes": [{ ID: "new" }],
      "/services": [
        { Spec: { Name: "agent" }, BackupCoverage: { Schedule: "@daily" } },
        { Spec: { Name: "cache" } },
      ],
      "/skep/v1/volumes": {
        SkippedNodes: [],
        Volumes: [
          volume("own", "new", { Service: "agent", Slot: 0 }),
          volume("own", "recovered"),
          volume("own", "lost", { Service: "agent", Slot: 0 }),
          volume("unsaved", "lost", { Service: "cache", Slot: 0 }),
        ],
      },
    };
    const request = async ({ path }: { readonly path: string }) => answers[path];
    assert.deepEqual(await notPlaced({ request } as never), [
      "volume own of the former node w1 (lost)",
    ]);
  });
});
