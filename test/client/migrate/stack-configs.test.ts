import assert from "node:assert/strict";
import { send, type Api, type Call } from "../../../client/api.ts";
import { loadStack } from "../../../compose/load.ts";
import { describeNetwork } from "../../../client/migrate/core/describe.ts";
import type { MovedFile, Snapshot } from "../../../client/migrate/core/snapshot.ts";
import type { Journal, Route } from "../../../client/migrate/journal.ts";
import { Migration, type MoveModules } from "../../../client/migrate/move.ts";
import { swarmNetworks } from "../../../client/migrate/read-swarm.ts";
import { copyObjects } from "../../../client/migrate/steps/objects.ts";
import { configsToCopy, labelStackConfigs } from "../../../client/migrate/steps/stack-configs.ts";
import { STACK_FILES_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { HIDDEN } from "../../../contract/hidden.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { CONVERSIONS } from "../../../manager/conversions/conversions.ts";
import { Converter } from "../../../manager/conversions/converter.ts";
import type { Store } from "../../../manager/store/store.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Service } from "../../../proto/generated.ts";
import { openTeamCluster, type TeamCluster } from "../../api/team-cluster.ts";
import { aMovedService, aSnapshot } from "./snapshots.ts";
import { deployStack } from "../../../client/stack/deploy.ts";

const { signal } = new AbortController();

describe("migrate: a stack that has its files in configs", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  let store: Store;
  let snapshot: Snapshot;
  let service: Service;
  let texts: Record<string, string>;
  let deployed: object;
  let warnings: string[];

  function deploy(tag: number, labels: string) {
    const text = `services:\n  db: { image: "db:${tag}", volumes: [./data:/d], deploy: { replicas: 0, labels: { ${labels} } } }\n`;
    const loaded = loadStack([{ path: "/p/c", bytes: Buffer.from(text) }], {
      stack: "app",
      variables: {},
      directory: "/p",
      profiles: [],
      readFile: () => undefined,
      project: { kindOf: () => "missing", filesIn: () => [] },
    });
    const work = { api: swarm.admin, clock: systemClock, signal, onStep() {}, onWarning() {} };
    return deployStack(work, loaded, { resolveImage: "never" });
  }

  function recordOf() {
    const { spec, releases } = store.view.stack.get("app")!;
    const { isCompose, files, previous, services, volumes } = spec!;
    const written = services.map((one) => [one.name, one.written]);
    return { isCompose, files, previous, written, volumes, images: releases.at(-1)?.images };
  }

  const configNames = () => [...store.view.config.all()].map(nameOf).toSorted();
  const createService = () =>
    store.update((tx) => tx.create("service", { ...service, meta: null }));

  /** A new run of the command. The leader converts after each request, and the command is killed before its update number `killedAt`. */
  function run(killedAt = 0, route: Route = "to-skep"): Migration {
    let updates = 0;
    const converter = new Converter(CONVERSIONS, { store, clock: systemClock, log: silentLog });
    async function request(call: Call): Promise<unknown> {
      if (call.path.endsWith("/update") && ++updates === killedAt) throw new Error("killed");
      const answer = await swarm.admin.request(call);
      await converter.convertAll(signal);
      return answer;
    }
    const swarmd = { ...swarm.admin, request } as Api;
    const engine = {
      request: async ({ path }: Call) => ({ Spec: { Data: btoa(texts[path.split("/")[2]!]!) } }),
    };
    const work = {
      clock: systemClock,
      signal,
      onWarning: (text: string) => void warnings.push(text),
      openHost: () => ({ swarmd, engine }),
    } as unknown as MoveModules;
    const settings = {
      dockerSocket: false,
      dataPathAddr: "",
      withRegistryAuth: false,
      secretFiles: {},
    };
    const move = new Migration({ route, phase: "finish", settings, snapshot }, {} as Journal, work);
    return Object.assign(move, { newManager: async () => swarmd });
  }

  beforeEach(async () => {
    swarm = await openTeamCluster();
    ({ store } = swarm.cluster);
    warnings = [];
    for (const tag of [1, 2]) await deploy(tag, 'skep.backup.schedule: "@daily"');
    const { files, previous } = (deployed = recordOf());
    texts = { "app.compose.10": files, "app.compose.9": "replaced", "app.previous.1": previous };
    const configs = Object.keys(texts).map((Name): MovedFile => {
      const value = Name.includes("previous") ? "previous" : Name.split(".")[2]!;
      return { id: Name, Name, Labels: { [STACK_LABEL]: "app", [STACK_FILES_LABEL]: value } };
    });
    const { Spec } = await send(swarm.admin, "GET /services/:id", { id: "app_db" });
    const networks = (await swarmNetworks(swarm.admin)).map(describeNetwork);
    snapshot = aSnapshot({ configs, networks, services: [aMovedService(Spec)] });
    service = store.view.service.resolve("app_db");
    await store.update((tx) => {
      tx.remove("stack", tx.view.stack.get("app")!);
      tx.remove("service", service);
    });
    await copyObjects(run());
  });
  afterEach(() => swarm.close());

  for (const killedAt of [1, 2])
    it(`gets its whole record, also after a kill before update ${killedAt}`, async () => {
      await copyObjects(run());
      await createService();
      await assert.rejects(labelStackConfigs(run(killedAt)), /killed/);
      for (let runs = 0; runs < 2; runs++) await labelStackConfigs(run());
      assert.deepEqual([recordOf(), configNames(), warnings], [deployed, [], []]);
      await deploy(3, "");
      assert.equal(store.view.service.resolve("app_db").spec?.volumeBackup?.cron, undefined);
    });

  it("keeps its configs, hidden from viewers, for as long as a service is missing", async () => {
    await labelStackConfigs(run());
    assert.deepEqual(
      [store.view.stack.size, configNames(), warnings.length],
      [0, ["app.compose.10", "app.previous.1"], 2],
    );
    const viewer = await swarm.as("viewer");
    const { Spec } = await send(viewer, "GET /configs/:id", { id: "app.compose.10" });
    assert.equal(Spec.Data, btoa(HIDDEN));
    await createService();
    await labelStackConfigs(run());
    assert.deepEqual(recordOf(), deployed);
  });

  it("does not hold up an undo, before or after the conversion", async () => {
    const [files, , previous] = snapshot.configs;
    assert.deepEqual(await configsToCopy(run(0, "to-docker")), [files, previous]);
    await createService();
    await labelStackConfigs(run());
    assert.deepEqual([await configsToCopy(run(0, "to-docker")), warnings.length], [[], 2]);
  });
});
