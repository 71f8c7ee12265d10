import assert from "node:assert/strict";
import { useSite } from "../../lab/site.ts";
import { useExamples } from "../example.ts";
import {
  addImage,
  bootMachine,
  get,
  LAN,
  TEST_LIMIT_MS,
  untilPrints,
  untilRunning,
} from "../setting.ts";

/** The default cool-down is five minutes. */
const IDLE_MAX_MS = 420_000;

describe("the example of scaling to zero, with its cool-down", function () {
  this.timeout(TEST_LIMIT_MS + IDLE_MAX_MS);
  const site = useSite(LAN);
  const example = useExamples();

  it("scheduling.md: stops the idle task, and answers the request that starts the next", async () => {
    const m = await bootMachine(site(), "machine1");
    await Promise.all([m.run("swarm init"), addImage(m, "wiki", { delay: 2 })]);
    await m.run(example("docs/scheduling.md", "min=0").next());
    await untilRunning(m, "wiki", 1);
    await untilPrints(m, "docker ps --quiet", /^$/, IDLE_MAX_MS);
    assert.equal(await m.run(get("127.0.0.1:8080")), "wiki");
    await untilRunning(m, "wiki", 1);
  });
});
