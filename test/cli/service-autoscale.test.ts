import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";

describe("swarm service autoscale", () => {
  it("shows the next scaling decision, its reason, and past steps", async () => {
    const api = await FakeDockerApi.open();
    try {
      const Steps = [
        { Time: "2020-01-01T00:00:00Z", Before: 2, After: 4, Reason: "CPU is at 140%" },
      ];
      const Setting = "min=2,max=20,cpu=70%,dry-run";
      const json = { Setting, Replicas: 4, Planned: 6, Reason: "CPU is at 105%", Steps };
      api.script(({ path }) => (path === "/skep/v1/services/web/autoscale" ? { json } : undefined));
      const { out, err } = await runSwarm(words("service autoscale web"), api);
      assert.match(out, /^web would go from 4 to 6 tasks: CPU is at 105%\nSetting: min=2,/, err);
      assert.match(out, /\nTIME +TASKS +REASON\n\d+ years ago +2 → 4 +CPU is at 140%\n$/);
    } finally {
      await api.close();
    }
  });
});
