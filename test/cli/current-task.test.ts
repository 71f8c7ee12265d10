import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";
import { fillSwarm, service, task } from "./objects.ts";

describe("a slot whose start-first update was rolled back", () => {
  let api: FakeDockerApi;
  const print = async (line: string): Promise<string> => (await runSwarm(words(line), api)).out;
  const ended = (id: string, node: string, state: string, CreatedAt: string) =>
    task(id, { service: "s1", slot: 1, node }, state, { CreatedAt, DesiredState: "shutdown" });

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.objects.services.push(service("s1", "web", 1));
    api.objects.tasks.push(
      task("serves", { service: "s1", slot: 1, node: "aa" }, "running"),
      ended("crashed", "bb", "failed", "2026-11-20T09:10:00Z"),
      ended("unplaced", "", "shutdown", "2026-11-20T09:11:00Z"),
    );
  });
  afterEach(() => api.close());

  it("gives its name to the task that runs", async () => {
    assert.match(await print("task inspect --format {{.ID}} web.1"), /^serves/);
  });

  it("lists that task above the others", async () => {
    const ids = (await print("service ps -q web")).match(/[a-z]+/g);
    assert.deepEqual(ids, ["serves", "unplaced", "crashed"]);
  });

  it("does not distract `task why` from a slot that waits", async () => {
    const waits = task("waits", { service: "s1", slot: 2, node: "" }, "pending");
    api.objects.tasks.push(waits);
    await print("task why web");
    assert.equal(api.received("GET", `/skep/v1/tasks/${String(waits["ID"])}/why`).length, 1);
  });
});
