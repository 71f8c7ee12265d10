import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOCAL, type Person } from "../../api/access/person.ts";
import { openApiServer } from "../../api/index.ts";
import type { SwarmVolumes } from "../../contract/api/data-types.ts";
import type { Health } from "../../contract/api/skep-types.ts";
import { systemClock } from "../../lib/clock.ts";
import { Faults } from "../../lib/faults.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { reportFaults } from "../../node/fault-conditions.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { call } from "../../tools/demo/api.ts";
import type { Observation } from "../../worker/conditions/damper.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { make } from "../../proto/codec.ts";

const CALL_LIMIT_MS = 100_000;

describe("a manager whose list of volumes keeps failing", () => {
  let dir: string;
  let swarmd: Swarmd;
  const ask = (method: "GET" | "POST", path: string, body?: unknown): Promise<unknown> =>
    call(join(dir, "swarm.sock"), method, path, body, CALL_LIMIT_MS);
  const failing = ({ Findings }: Health): readonly string[] =>
    Findings.filter(({ Code }) => Code === "loop-failing").map(
      ({ Level, Cause, Evidence }) => `${Level} ${Cause}: ${Evidence}`,
    );
  const doctor = async (): Promise<Health> =>
    (await ask("GET", "/skep/v1/health?fresh=true")) as Health;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-faults-"));
    swarmd = await openLocalSwarmd(dir);
    await ask("POST", "/swarm/init", AT_OWN_ADDRESS);
  });

  after(async () => {
    await swarmd.stop();
    await rm(dir, { recursive: true });
  });

  it("tells the doctor until the list works again, and a team no details", async () => {
    const { node } = swarmd;
    const manager = node.member?.manager;
    assert.ok(manager);
    assert.deepEqual(failing(await doctor()), []);
    const { store } = manager;
    const id = copyId(node.localState().nodeId, { runtime: "other", name: "data" });
    await store.update((tx) =>
      tx.create(
        "volumeCopy",
        make("VolumeCopy", {
          id,
          name: "data",
          runtime: "other",
          isPresent: true,
          nodeId: node.localState().nodeId,
        }),
      ),
    );
    const copy = store.view.volumeCopy.get(id);
    const get = (): never => {
      throw new TypeError("copy of team red is not iterable");
    };
    Object.defineProperty(copy, "claims", { get });
    // Callers that guard data must not get a list that may lack some.
    for (const query of ["", "", "", "?recorded=true"])
      await assert.rejects(ask("GET", `/skep/v1/volumes${query}`), /volumes cannot be read. Next/);
    const partial = (await ask("GET", "/skep/v1/volumes?partial=true")) as SwarmVolumes;
    assert.deepEqual(
      partial.Volumes.map(({ Name, IsProtected }) => [Name, IsProtected]),
      [["data", true]],
    );
    assert.match(partial.SkippedNodes.at(-1)?.Reason ?? "", /cannot be read/);
    Object.defineProperty(copy, "claims", { value: [] });
    const listing = (health: Health): string =>
      failing(health).find((text) => text.includes("listing all volumes")) ?? "";
    assert.match(
      listing(await doctor()),
      /^broken on node n1, .*4 times in .*TypeError: copy of team red/,
    );

    const api = await openApiServer(
      { hosts: [] },
      {
        node,
        control: () => manager.control,
        logs: () => manager.logs,
        taskAccess: () => manager.taskAccess,
        clock: systemClock,
        random: new SeededRandom("faults"),
        log: silentLog,
      },
    );
    try {
      const { signal } = new AbortController();
      const member: Person = { ...LOCAL, role: "operator", label: "owner=blue" };
      // The admin's probes must not be reused for the member.
      assert.match(listing((await api.examiner.examine(LOCAL, signal)).health), /team red/);
      const { health: ofMember } = await api.examiner.examine(member, signal);
      assert.match(listing(ofMember), /an admin can see the error$/);
      assert.doesNotMatch(JSON.stringify(ofMember), /team red/);
    } finally {
      await api.close();
    }

    await ask("GET", "/skep/v1/volumes");
    assert.equal(listing(await doctor()), "");
  });
});

describe("the faults of a worker", () => {
  it("are conditions while they last, without names, and need no timer otherwise", async () => {
    const clock = new SimClock();
    const faults = new Faults(clock);
    let seen: readonly Observation[] = [];
    const life = new AbortController();
    const observe = (found: readonly Observation[]): void => void (seen = found);
    const running = reportFaults({ faults, isManager: () => false, observe }, life.signal);
    for (let count = 0; count < 3; count++) {
      faults.failed({ loop: "role" }, new TypeError("x is not a function"));
      faults.failed({ loop: "taskAccess" }, new Error("red_db.1 has no container"));
    }
    await clock.advance(1);
    assert.deepEqual(seen, [
      { reason: "loop-failing", subject: "role", detail: "TypeError: x is not a function" },
      { reason: "loop-failing", subject: "taskAccess", detail: "the log has the error" },
    ]);
    await clock.advance(15_000);
    assert.deepEqual([seen, clock.pending], [[], 0]);
    life.abort();
    await running;
  });
});
