import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { send, type Api } from "../../../client/api.ts";
import { loadStack } from "../../../compose/load.ts";
import { removeInOrder } from "../../../client/stack/intents.ts";
import { rollBack } from "../../api/roll-back.ts";
import { STACK_FILES_LABEL, STACK_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { systemClock } from "../../../lib/clock.ts";
import { hasReason, SwarmError } from "../../../lib/errors.ts";
import { Faults } from "../../../lib/faults.ts";
import { silentLog } from "../../../lib/log.ts";
import { CONVERSIONS } from "../../../manager/conversions/conversions.ts";
import { Converter } from "../../../manager/conversions/converter.ts";
import type { Store } from "../../../manager/store/store.ts";
import { labelOf, nameOf, ownerOf } from "../../../model/owner.ts";
import { make } from "../../../proto/codec.ts";
import { openTeamCluster, type TeamCluster } from "../../api/team-cluster.ts";
import { eventually } from "../../fakes/eventually.ts";
import { unpackGolden } from "../../golden/open-golden.ts";
import { readStore } from "../../golden/read-state.ts";
import { ControlHarness } from "../control/harness.ts";
import { deployStack, readKeptFiles } from "../../../client/stack/deploy.ts";

const { signal } = new AbortController();
const SCHEDULE = "skep.backup.schedule";

const converterOf = (store: Store, faults?: Faults): Converter =>
  new Converter(CONVERSIONS, { store, clock: systemClock, log: silentLog, faults });

const isUnconverted = (error: unknown): boolean => hasReason(error, "stack-unconverted");

describe("the conversion of a stack that is kept in configs", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  let store: Store;

  beforeEach(async () => {
    swarm = await openTeamCluster();
    ({ store } = swarm.cluster);
  });
  afterEach(() => swarm.close());

  const workOf = (api: Api) => ({ api, clock: systemClock, signal, onStep() {}, onWarning() {} });
  const file = (tag: number, labels = ""): string =>
    `services:\n  db: { image: "db:${tag}", volumes: [./data:/d], environment: [A=$A], deploy: { replicas: 0, labels: { ${labels} } } }\n`;
  const saved = (tag: number): string => file(tag, `${SCHEDULE}: "@daily"`);
  function deploy(text: string, api = swarm.admin, stack = "app") {
    const loaded = loadStack([{ path: "/p/c", bytes: Buffer.from(text) }], {
      stack,
      variables: { A: "one" },
      directory: "/p",
      profiles: [],
      readFile: () => undefined,
      project: { kindOf: () => "missing", filesIn: () => [] },
    });
    return deployStack(workOf(api), loaded, { resolveImage: "never" });
  }
  const configNames = () => [...store.view.config.all()].map(nameOf).toSorted();
  const addConfig = (name: string, value: string, data: string | Uint8Array, more = {}) => {
    const labels = { [STACK_LABEL]: name.split(".")[0]!, [STACK_FILES_LABEL]: value, ...more };
    const spec = make("ConfigSpec", { annotations: { name, labels }, data: Buffer.from(data) });
    return store.update((tx) => tx.create("config", make("Config", { id: name, spec })));
  };
  /** Replaces the record by the configs that 0.5.0 wrote, and returns it. */
  async function keepInConfigs(name = "app") {
    const stack = store.view.stack.get(name)!;
    const { files, previous } = stack.spec!;
    const team = ownerOf(stack.spec) ? { [TEAM_LABEL]: ownerOf(stack.spec) } : {};
    await store.update((tx) => tx.remove("stack", stack));
    await addConfig(`${name}.compose.10`, "10", files, team);
    if (previous === "") return stack;
    const text = JSON.stringify({ ...JSON.parse(previous), Origins: undefined });
    await addConfig(`${name}.previous.1`, "previous", text, team);
    return stack;
  }
  const contentOf = (name: string) => {
    const { annotations, isCompose, files, previous, services, volumes } =
      store.view.stack.get(name)!.spec!;
    const { Services, Files, Origins } = JSON.parse(previous);
    const origins = (Origins as { Written?: string[] }[]).map(({ Written = [] }) => Written);
    const written = services.map((one) => [one.name, one.written]);
    return { annotations, isCompose, files, written, volumes, Services, Files, origins };
  };

  it("yields the record that a deployment writes, for the same team, and can be rolled back", async () => {
    const [red, blue] = [await swarm.as("operator", "red"), await swarm.as("operator", "blue")];
    await deploy(saved(1), red);
    await deploy(file(2, "skep.backup.none: 'true'"), red);
    const before = contentOf("app");
    assert.deepEqual([before.origins, before.volumes.length], [[[SCHEDULE]], 1]);
    await keepInConfigs();
    await addConfig("app.compose.9", "9", "left by an interrupted deployment");
    const services = [...store.view.service.all()];
    await converterOf(store).convertAll(signal);
    assert.deepEqual([contentOf("app"), configNames()], [before, []]);
    assert.deepEqual([...store.view.service.all()], services);
    await assert.rejects(readKeptFiles(blue, "app"), { code: "not-found" });
    await rollBack(red, "app", true);
    assert.equal(atob((await readKeptFiles(red, "app"))[0]!.Data), saved(1));
  });

  it("tells a setting of the files from one that was set beside them", async () => {
    await deploy(saved(1), swarm.admin, "written");
    await deploy(file(1), swarm.admin, "beside");
    const {
      ID: id,
      Version,
      Spec,
    } = await send(swarm.admin, "GET /services/:id", { id: "beside_db" });
    await send(swarm.admin, "POST /services/:id/update", {
      id,
      query: { version: Version.Index },
      body: { ...Spec, Labels: { ...Spec.Labels, [SCHEDULE]: "@hourly" } },
    });
    for (const name of ["written", "beside"]) await keepInConfigs(name);
    await converterOf(store).convertAll(signal);
    for (const name of ["written", "beside"]) await deploy(file(2), swarm.admin, name);
    assert.deepEqual(
      ["written_db", "beside_db"].map(
        (name) => store.view.service.resolve(name).spec?.volumeBackup?.cron,
      ),
      [undefined, "@hourly"],
    );
  });

  it("is continued by the next leader after a kill at any write, and then writes nothing more", async () => {
    const names = ["a", "b"];
    for (const name of names) for (const tag of [1, 2]) await deploy(saved(tag), swarm.admin, name);
    const before = names.map(contentOf);
    let kills = 0;
    for (let isKilled = true; isKilled; kills++) {
      for (const name of names) await keepInConfigs(name);
      let writes = 0;
      const dying = {
        get view() {
          return store.view;
        },
        update: (...args: Parameters<Store["update"]>) =>
          writes++ < kills
            ? store.update(...args)
            : Promise.reject(new SwarmError("aborted", "killed")),
      } as Store;
      isKilled = await converterOf(dying)
        .convertAll(signal)
        .then(
          () => false,
          () => true,
        );
      await converterOf(store).convertAll(signal);
      assert.deepEqual([names.map(contentOf), configNames()], [before, []]);
    }
    assert.equal(kills, 5);
    assert.deepEqual(
      CONVERSIONS.flatMap((one) => one.pending(store.view)),
      [],
    );
  });

  it("is awaited by deployments and rollbacks, but not by a removal", async () => {
    for (const tag of [1, 2]) await deploy(file(tag));
    await keepInConfigs();
    const body = { Record: {}, IsRelease: true };
    await assert.rejects(deploy(file(3)), isUnconverted);
    await assert.rejects(rollBack(swarm.admin, "app", true), isUnconverted);
    await assert.rejects(readKeptFiles(swarm.admin, "app"), isUnconverted);
    await assert.rejects(
      send(swarm.admin, "POST /skep/v1/stacks/:name/commit", { name: "app", body }),
      isUnconverted,
    );
    assert.deepEqual(configNames(), ["app.compose.10", "app.previous.1"]);
    await removeInOrder(workOf(swarm.admin), { Stack: "app", Immediately: true });
    assert.deepEqual([configNames(), store.view.service.size], [[], 0]);
  });

  it("reports what it cannot convert, leaves that untouched, and converts the rest", async () => {
    for (const name of ["bytes", "owner", "stale", "good"])
      await deploy(file(1), swarm.admin, name);
    await addConfig("bytes.compose.1", "1", Uint8Array.of(0xff));
    await addConfig("owner.compose.1", "1", "{}", { [TEAM_LABEL]: "blue" });
    await addConfig("stale.compose.1", "1", "{}");
    await store.update((tx) => {
      const stack = tx.view.stack.get("stale")!;
      const releases = stack.releases.map((one) => ({ ...one, timeMs: systemClock.now() + 1_000 }));
      tx.update("stack", { ...stack, releases });
    });
    await keepInConfigs("good");
    await addConfig("damaged.compose.1", "1", "{ no JSON");
    const failing = ["bytes", "owner", "stale"];
    const before = failing.map((name) => store.view.stack.get(name));
    const faults = new Faults(systemClock);
    const converter = converterOf(store, faults);
    for (let pass = 0; pass < 3; pass++) await converter.convertAll(signal);
    assert.deepEqual(
      faults.list.map(({ id }) => id),
      failing,
    );
    assert.deepEqual(
      configNames(),
      failing.map((name) => `${name}.compose.1`),
    );
    assert.deepEqual(
      failing.map((name) => store.view.stack.get(name)),
      before,
    );
    assert.equal(store.view.stack.get("damaged")?.spec?.files, "{ no JSON");
    assert.equal(atob((await readKeptFiles(swarm.admin, "good"))[0]!.Data), file(1));
  });

  it("takes up a config that arrives during the term, which a team cannot create", async () => {
    const life = new AbortController();
    const running = converterOf(store).run(life.signal);
    try {
      const Files = [{ Path: "compose.yaml", Data: btoa("services:\n") }];
      const body = {
        Name: "old.compose.1",
        Labels: { [STACK_LABEL]: "old", [STACK_FILES_LABEL]: "1" },
        Data: btoa(JSON.stringify({ Format: 1, Files })),
      };
      const red = await swarm.as("operator", "red");
      await assert.rejects(send(red, "POST /configs/create", { body }), { code: "denied" });
      await send(swarm.admin, "POST /configs/create", { body });
      await eventually("it is converted", () => store.view.config.size === 0);
      assert.deepEqual(await readKeptFiles(swarm.admin, "old"), Files);
    } finally {
      life.abort();
      await running;
    }
  });
});

describe("the stacks in the golden states", function () {
  this.timeout(30_000);
  for (const [release, state, stack] of [
    ["0.3.0", "manager-stopped", "shop"],
    ["0.4.0", "manager-killed", "shop"],
    ["0.5.0", "manager-stopped", "shop"],
    ["0.5.0", "manager-project", "wiki"],
  ] as const)
    it(`are converted whole: ${state} of ${release}`, async () => {
      const directory = await unpackGolden(state, release);
      try {
        const old = await readStore(join(directory, "raft"), null);
        const { store } = new ControlHarness();
        await store.update((tx) => {
          for (const kind of ["network", "secret", "config", "service"] as const)
            for (const object of old.view[kind].all()) tx.create(kind, object);
        });
        const textOf = (part: string): string => {
          const config = [...old.view.config.all()].find((one) =>
            nameOf(one).startsWith(`${stack}.${part}.`),
          );
          return Buffer.from(config?.spec?.data ?? []).toString();
        };
        const services = [...store.view.service.all()];
        await converterOf(store).convertAll(signal);
        const { spec, releases } = store.view.stack.get(stack)!;
        assert.notEqual(spec!.files, "");
        assert.equal(spec!.files, textOf("compose"));
        const { Origins: _, ...previous } = JSON.parse(spec!.previous || "{}");
        assert.deepEqual(previous, JSON.parse(textOf("previous") || "{}"));
        assert.deepEqual(
          spec!.services.map(({ name }) => name),
          [...old.view.service.by("stack", stack)].map(nameOf),
        );
        assert.equal(releases.length, 1);
        const isKept = [...old.view.config.all()].filter(
          (one) => labelOf(one.spec, STACK_FILES_LABEL) === "",
        );
        assert.deepEqual([...store.view.config.all()].map(nameOf), isKept.map(nameOf));
        assert.deepEqual([...store.view.service.all()], services);
      } finally {
        await rm(directory, { recursive: true });
      }
    });
});
