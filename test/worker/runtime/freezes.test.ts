import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import type Docker from "dockerode";
import { CONTAINER_LABEL } from "../../../contract/api/extra-containers.ts";
import { TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Scope } from "../../../lib/scope.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { VolumeWorkStep, type FreezeWork } from "../../../proto/generated.ts";
import { startWork } from "../../../worker/data/data-answer.ts";
import { VolumeStep } from "../../../worker/data/volume-work.ts";
import { Pauses } from "../../../worker/runtime/docker/pauses.ts";
import { Freezes, type Cloner } from "../../../worker/runtime/freezes.ts";
import type { StoredVolume, VolumeStore } from "../../../worker/runtime/node-data.ts";
import { eventually } from "../../fakes/eventually.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const LIMIT_MS = 60_000;
const UNSUPPORTED = () => Promise.reject(new Error("not supported"));
const COPIES: Cloner = {
  prepare: async () => {},
  clone: async (from, to) => fs.cpSync(from, to, { recursive: true }),
};

describe("freezing volumes for a backup", () => {
  let root: string;
  let clock: SimClock;
  let scope: Scope;
  let session: AbortController;
  let pauses: Pauses;
  let store: VolumeStore;
  /** `main` and `side` belong to the task `t1`, which mounts the volume. `other` is another replica. */
  let states: Record<string, string>;
  /** Runs before the engine pauses or resumes a container. */
  let onRequest: (request: string) => unknown;
  const { signal } = new AbortController();
  const at = (...names: readonly string[]) => path.join(root, ...names);
  const volume = (): StoredVolume => ({
    name: "data",
    path: at("data/_data"),
    labels: {},
    isMounted: true,
    isRemote: false,
  });
  const allStates = () => Object.values(states).join();
  const resumed = () => eventually("all run", () => allStates() === "running,running,running");
  const leftovers = () => ["pauses", "clones", "data"].flatMap((dir) => fs.readdirSync(at(dir)));

  const change = (id: string, request: string, to: string) => async () => {
    await onRequest(`${request} ${id}`);
    if (states[id] === to) throw Object.assign(new Error("conflict"), { statusCode: 409 });
    states[id] = to;
  };
  const docker = {
    listContainers: async () =>
      Object.entries(states).map(([Id, State]) => ({
        Id,
        State,
        Labels: {
          [TASK_ID_LABEL]: Id === "other" ? "t2" : "t1",
          ...(Id === "side" && { [CONTAINER_LABEL]: Id }),
        },
        Mounts: Id === "main" ? [{ Name: "data" }] : [],
      })),
    getContainer: (id: string) => ({
      inspect: async () => ({ State: { Paused: states[id] === "paused" } }),
      pause: change(id, "pause", "paused"),
      unpause: change(id, "unpause", "running"),
    }),
  } as unknown as Docker;

  function startSwarmd(reflinks: Cloner = { prepare: UNSUPPORTED, clone: UNSUPPORTED }): void {
    const common = { clock, log: silentLog };
    const events = { subscribe: () => () => {} };
    const watchdog = async () => () => {};
    pauses = new Pauses(at("pauses"), { ...common, docker, events, watchdog }, scope);
    const pause = pauses.pause.bind(pauses);
    const freezes = new Freezes(at("clones"), { ...common, reflinks, pause }, scope);
    store = {
      runtime: "docker",
      freezes,
      list: async () => [volume()],
      create: UNSUPPORTED,
      remove: UNSUPPORTED,
    };
  }

  async function freeze(more: Fields<FreezeWork> = {}) {
    const work = make("FreezeWork", {
      id: "f1",
      runtime: "docker",
      volumes: ["data"],
      limitNs: LIMIT_MS * 1e6,
      ...more,
    });
    const modules = { data: { volumes: [store] }, clock, random: new SeededRandom("freezes") };
    const { input, outputs } = startWork({ kind: "freeze", freeze: work }, modules, session.signal);
    const { value } = await outputs.next();
    assert.ok(value?.kind === "progress");
    const end = () => {
      input.end();
      return outputs.next();
    };
    return { state: value.progress.step, end };
  }

  /** The row in the volume's archive. `meanwhile` runs after its first bytes. */
  async function read(meanwhile: () => unknown = () => {}): Promise<string | undefined> {
    const work = make("VolumeWork", {
      step: VolumeWorkStep.EXPORT,
      volume: { runtime: "docker", name: "data" },
      freezeId: "f1",
    });
    let archive = "";
    for await (const output of new VolumeStep(work, [store], clock, signal).run(
      Readable.from([]),
    )) {
      if (archive === "") await meanwhile();
      if (output.kind === "stdout") archive += Buffer.from(output.stdout).toString("latin1");
    }
    return /row \d/.exec(archive)?.[0];
  }

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-freezes-"));
    fs.mkdirSync(volume().path, { recursive: true });
    fs.writeFileSync(at("data/_data/rows"), "row 1");
    clock = new SimClock();
    scope = new Scope(signal);
    session = new AbortController();
    states = { main: "running", side: "running", other: "running" };
    onRequest = () => {};
    startSwarmd();
  });
  afterEach(async () => {
    await scope.close();
    fs.rmSync(root, { recursive: true });
  });

  it("keeps all containers of the task paused while the volumes are read, and notes that first", async () => {
    const notes: string[] = [];
    onRequest = (request) => notes.push(`${request}: ${fs.readdirSync(at("pauses")).join()}`);
    const { state, end } = await freeze();
    assert.deepEqual(
      [state, await read(), allStates()],
      ["pause", "row 1", "paused,paused,running"],
    );
    await end();
    assert.deepEqual([allStates(), leftovers()], ["running,running,running", ["_data"]]);
    assert.deepEqual(
      notes,
      ["pause main", "pause side", "unpause main", "unpause side"].map((one) => `${one}: f1.json`),
    );
    await assert.rejects(read(), /pause was interrupted/);
  });

  it("resumes at once after cloning, and reads the clone without a limit", async () => {
    startSwarmd(COPIES);
    const { state, end } = await freeze();
    assert.deepEqual([state, allStates()], ["resume", "running,running,running"]);
    fs.writeFileSync(at("data/_data/rows"), "row 2");
    assert.equal(await read(() => clock.advance(2 * LIMIT_MS)), "row 1");
    await assert.rejects(read(end), /interrupted|tar failed/);
    assert.deepEqual(leftovers(), ["_data"]);
  });

  it("stays paused if a clone fails", async () => {
    startSwarmd({ ...COPIES, clone: UNSUPPORTED });
    assert.deepEqual([(await freeze()).state, await read()], ["pause", "row 1"]);
  });

  it("resumes at the limit, and fails what is being read and what follows", async () => {
    await freeze();
    const late = /not read within the 1m .* --stop, .* skep\.backup\.pause-limit/;
    await assert.rejects(
      read(() => clock.advance(LIMIT_MS)),
      late,
    );
    await resumed();
    await assert.rejects(read(), late);
  });

  it("fails what was read while a container ran", async () => {
    await freeze();
    await assert.rejects(
      read(() => (states["side"] = "running")),
      /pause has ended/,
    );
    await resumed();
  });

  it("resumes when its session breaks, and keeps asking an engine that fails", async () => {
    await freeze();
    let refusals = 0;
    onRequest = () => {
      refusals++;
      return UNSUPPORTED();
    };
    session.abort();
    await eventually("both are refused", () => refusals === 2);
    onRequest = () => {};
    await clock.advance(1_000);
    await resumed();
    await eventually("nothing is left", () => leftovers().join() === "_data");
  });

  it("resumes a container that the engine pauses only after the limit", async () => {
    let answer: (() => void) | undefined;
    onRequest = (request) =>
      request === "pause side" && new Promise<void>((resolve) => (answer = resolve));
    const failed = assert.rejects(freeze(), /pause-limit/);
    await eventually("the engine is asked", () => answer);
    await clock.advance(LIMIT_MS);
    await failed;
    await resumed();
    answer?.();
    await pauses.untilResumed("t1", signal);
    assert.equal(allStates(), "running,running,running");
  });

  it("never resumes a container that a user has paused, even at the last moment", async () => {
    states["side"] = "paused";
    await (await freeze()).end();
    assert.equal(allStates(), "running,paused,running");
    onRequest = (request) => request === "pause main" && (states["main"] = "paused");
    await assert.rejects(freeze(), /conflict/);
    await pauses.untilResumed("t1", signal);
    assert.equal(allStates(), "paused,paused,running");
  });

  it("resumes when swarmd stops", async () => {
    await freeze();
    await pauses.close();
    assert.equal(allStates(), "running,running,running");
  });

  it("is undone by the next swarmd after a crash", async () => {
    startSwarmd({ ...COPIES, clone: UNSUPPORTED });
    await freeze();
    assert.deepEqual(leftovers(), ["f1.json", "f1.json", "_data", "skep-clone-f1"]);
    startSwarmd();
    await resumed();
    await eventually("nothing is left", () => leftovers().join() === "_data");
  });

  it("gives way to a task that stops, and does not begin meanwhile", async () => {
    const { end } = await freeze();
    const stopping = await pauses.exclude("t1", signal);
    assert.equal(allStates(), "running,running,running");
    await assert.rejects(read(), /the task had to stop/);
    await end();
    await assert.rejects(freeze(), /starts or stops/);
    stopping[Symbol.dispose]();
    assert.equal((await freeze()).state, "pause");
  });

  it("tells probes of a pause that has overlapped them, and hides it from the managers as asked", async () => {
    const hidden = () => Object.keys(states).filter((id) => pauses.hides(id));
    const sinceMs = clock.monotonic();
    const { end } = await freeze();
    assert.deepEqual(hidden(), ["side"]);
    await end();
    await clock.advance(1);
    const overlaps = [sinceMs, clock.monotonic()].map((ms) => pauses.wasFrozenSince("t1", ms));
    assert.deepEqual([overlaps, hidden()], [[true, false], []]);
    await freeze({ keepsTraffic: true });
    assert.deepEqual(hidden(), ["main", "side"]);
  });
});
