import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { withContainer } from "../../contract/api/extra-containers.ts";
import type { IntentRequest } from "../../contract/api/intent-types.ts";
import { SHARES_DATA_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { startedSpec } from "../../contract/views/stopped.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { withLabel } from "../../model/owner.ts";
import { hasEnded } from "../../model/task-state.ts";
import { errorWith } from "../assert-error.ts";
import { eventually } from "../fakes/eventually.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { serveRuns } from "./serve-runs.ts";

const DATA = "/var/lib/postgresql/data";
const pg = (name: string, more = "") =>
  `  ${name}: { image: postgres, volumes: ["rows:${DATA}"], ${more} }\n`;
const VOLUMES = "volumes: { rows: {} }";
const scaled = (Replicas: number) => (spec: ServiceSpec) => ({
  ...spec,
  Mode: { Replicated: { Replicas } },
});
const labelled = (Labels: Record<string, string>) => (spec: ServiceSpec) => ({
  ...spec,
  Labels: { ...spec.Labels, ...Labels },
});

describe("the leader's guards", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  let stopRuns: () => Promise<unknown>;
  beforeEach(async () => {
    rig = await openComposeRig();
    stopRuns = serveRuns(rig, async () => {});
  });
  afterEach(async () => {
    await stopRuns();
    await rig.close();
  });

  type Edit = (spec: ServiceSpec) => ServiceSpec;
  const read = (name: string) => send(rig.admin, "GET /services/:id", { id: `shop_${name}` });
  /** Writes through Docker's route, and so without any check of a client. */
  async function update(name: string, edit: Edit, rollback?: "previous"): Promise<void> {
    const { ID: id, Version, Spec } = await read(name);
    const request = { id, query: { version: Version.Index, rollback }, body: edit(Spec) };
    await send(rig.admin, "POST /services/:id/update", request).catch((error: unknown) => {
      if (!isSwarmError(error, "out-of-sequence")) throw error;
      return update(name, edit, rollback);
    });
  }
  const copy = async (name: string, edit: Edit = (spec) => spec) =>
    send(rig.admin, "POST /services/create", {
      body: edit({ ...(await read(name)).Spec, Name: "shop_copy" }),
    });
  const intent = (body: IntentRequest) => send(rig.admin, "POST /skep/v1/intents", { body });
  const up = (services: string, flags = "") => rig.up(services + VOLUMES, flags);

  /** A change that is refused: how to prepare it, and a line of `swarm` or a request that attempts it. */
  type Way = readonly [prepare: () => Promise<unknown>, attempt: string | (() => Promise<unknown>)];

  const one = () => up(pg("db"));
  const upWithVolume = (name: string, services: string) =>
    rig.up(`${services}volumes: { rows: { name: "${name}" } }`);
  const idle = () => up(pg("db") + pg("db2", "scale: 0"));
  async function stopped(): Promise<void> {
    await idle();
    await update("db2", (spec) => labelled({ "skep.stopped": "true" })(scaled(1)(spec)));
  }
  async function replaced(): Promise<void> {
    await up(pg("db", "scale: 0") + pg("db2"));
    await update("db2", scaled(0));
    await update("db", scaled(1));
  }
  const job = (mode: string, command = "") =>
    `service create -d --no-resolve-image --name job --mode ${mode} --mount src=shop_rows,dst=${DATA} postgres:17 ${command}`;
  const on = (volume: string) =>
    `service create -d --no-resolve-image --mount src=${volume},dst=${DATA} postgres:17`;
  const untilEnded = (name: string) =>
    eventually("the job has ended", () => {
      const { task, service } = rig.cluster.store.view;
      return [...task.by("service", service.resolve(name).id)].some(hasEnded);
    });
  const SERVERS: Record<string, Way> = {
    "a new service": [one, () => copy("db")],
    "a new service outside the stack": [
      one,
      `service create -d --no-resolve-image --mount src=shop_rows,dst=${DATA} postgres:17`,
    ],
    "a job": [one, job("replicated-job")],
    "a global job": [one, job("global-job")],
    "a scheduled job": [one, job("replicated-job --schedule @daily")],
    "another run of a job that has ended": [
      async () => {
        await up(pg("db", "scale: 0"));
        await rig.swarm(job("replicated-job"));
        await untilEnded("job");
        await update("db", scaled(1));
      },
      "service update -d --force job",
    ],
    "an update of the command": [
      () => up(pg("db") + pg("db2", "command: sleep 1d")),
      () => update("db2", (spec) => withContainer(spec, { Args: [] })),
    ],
    "scaling from 0": [idle, () => update("db2", scaled(1))],
    "swarm service scale": [idle, "service scale -d shop_db2=1"],
    "scaling to 2": [one, () => update("db", scaled(2))],
    "scaling to 2 on a volume that is named after the service": [
      () => upWithVolume("{{.Service.Name}}-rows", pg("db")),
      () => update("db", scaled(2)),
    ],
    "scaling from 0 on volumes that are named after the slots": [
      () => upWithVolume("rows-{{.Task.Slot}}", pg("db") + pg("db2", "scale: 0")),
      () => update("db2", scaled(1)),
    ],
    ...Object.fromEntries(
      Object.entries({
        "rows-{{.Task.Slot}}": "rows-1",
        "{{.Service.Name}}-rows": "shop_db-rows",
        "rows-{{.Node.Hostname}}": "rows-m1",
      }).flatMap(([template, name]): [string, Way][] => [
        [
          `a service on ${name} beside ${template}`,
          [() => upWithVolume(template, pg("db")), on(name)],
        ],
        [
          `a deployment on ${template} beside ${name}`,
          [
            async () => {
              await rig.swarm(on(name));
              rig.write(
                "shop/compose.yaml",
                `services:\n${pg("db")}volumes: { rows: { name: "${template}" } }`,
              );
            },
            "up --no-wait --resolve-image never -f ROOT/shop/compose.yaml",
          ],
        ],
      ]),
    ),
    "a run on the volume of its own first replica": [
      () => upWithVolume("rows-{{.Task.Slot}}", pg("db")),
      "compose -f ROOT/shop/compose.yaml run db",
    ],
    "a run on the volume of another service's replica": [
      () => upWithVolume("rows-{{.Task.Slot}}", pg("db") + pg("db2", "scale: 0")),
      "compose -f ROOT/shop/compose.yaml run db2",
    ],
    "autoscaling bounds": [
      one,
      () => update("db", labelled({ "skep.autoscale": "min=1,max=3,cpu=70%" })),
    ],
    "removing the stopped label": [stopped, () => update("db2", startedSpec)],
    "swarm start": [stopped, "start -p shop"],
    "the dashboard's start": [stopped, () => intent({ Action: "start", Stack: "shop" })],
    "swarm restart": [stopped, "restart -p shop"],
    "a rollback": [replaced, () => update("db2", (spec) => spec, "previous")],
    "a rollback to a revision": [replaced, "service rollback -d --to 1 shop_db2"],
    "a stack's rollback": [
      async () => {
        await up(pg("db") + pg("db2"), "--data share");
        await up(pg("db"), "--prune --yes");
      },
      "stack rollback -d --force --yes shop",
    ],
    "another project": [
      async () => {
        await one();
        const volumes = "volumes: { rows: { external: true, name: shop_rows } }";
        rig.write("other/compose.yaml", `services:\n${pg("db")}${volumes}\n`);
      },
      "up --no-wait --resolve-image never -f ROOT/other/compose.yaml",
    ],
    "a run": [one, "compose -f ROOT/shop/compose.yaml run db"],
    "a Redis that is given its configuration": [
      () => up('  db: { image: redis, command: /etc/redis.conf, volumes: ["rows:/data"] }\n'),
      () => copy("db"),
    ],
  };

  const site = (name: string, labels: string) =>
    `  ${name}: { image: web, deploy: { labels: { ${labels} } } }\n`;
  const ALLOW = "skep.https.allow";
  const PATH = site("admin", 'skep.https: "shop.test/admin:80"');
  const protectedPath = () =>
    up(site("web", `skep.https: "shop.test:80", ${ALLOW}: 10.0.0.0/8`) + PATH);
  const SITES: Record<string, Way> = {
    "a removal": [protectedPath, () => send(rig.admin, "DELETE /services/:id", { id: "shop_web" })],
    "swarm compose rm": [protectedPath, "compose -f ROOT/shop/compose.yaml rm -fs web"],
    "another name for the site": [
      protectedPath,
      () => update("web", labelled({ "skep.https": "other.test:80" })),
    ],
  };

  const web = (scale: number) => `  web: { image: web, scale: ${scale} }\n`;
  async function atLimit(): Promise<void> {
    await up(web(2));
    await rig.swarm("team assign stack shop red");
    await rig.swarm("team update --tasks 2 red");
  }
  const QUOTAS: Record<string, Way> = {
    "a new service": [atLimit, () => copy("web")],
    scaling: [atLimit, () => update("web", scaled(3))],
    "autoscaling bounds": [
      atLimit,
      () => update("web", labelled({ "skep.autoscale": "min=1,max=3,cpu=70%" })),
    ],
    "a deployment": [
      atLimit,
      "up --no-wait --resolve-image never -f ROOT/shop/compose.yaml --scale web=3",
    ],
    "a run": [atLimit, "compose -f ROOT/shop/compose.yaml run web"],
  };

  const withoutDependency = (isStopped: boolean) => async () => {
    await up("  cache: { image: web }\n  web: { image: web, depends_on: [cache] }\n");
    if (isStopped) await rig.swarm("stop shop_web");
    await rig.swarm("service rm shop_cache");
  };
  const DEPENDENCIES: Record<string, Way> = {
    "a start": [withoutDependency(true), "start shop_web"],
    "a start through Docker's route": [withoutDependency(true), () => update("web", startedSpec)],
    "a restart": [withoutDependency(false), "restart shop_web"],
    "a forced update": [withoutDependency(false), "service update -d --force shop_web"],
  };

  for (const [reason, ways] of [
    ["missing-dependency", DEPENDENCIES],
    ["second-writer", SERVERS],
    ["site-protects", SITES],
    ["quota-exceeded", QUOTAS],
  ] as const)
    for (const [way, [prepare, attempt]] of Object.entries(ways))
      it(`answers ${way} with ${reason}`, async () => {
        await prepare();
        const before = await rig.specs();
        if (typeof attempt === "string")
          await rig.swarm(attempt.replace("ROOT", rig.root), { reason });
        else await assert.rejects(attempt(), errorWith({ reason }));
        assert.deepEqual(await rig.specs(), before);
      });

  it("lets servers run on volumes that a template keeps apart", async () => {
    const services = pg("db", "scale: 2") + pg("db2");
    await upWithVolume("{{.Service.Name}}-{{.Task.Slot}}", services);
    await update("db2", scaled(2));
    assert.equal((await read("db2")).Spec.Mode?.Replicated?.Replicas, 2);
  });

  for (const [own, volume] of [
    ["shop_rows", "shop_rows"],
    ["rows-{{.Task.Slot}}", "rows-{{.Task.Slot}}"],
    ["rows-{{.Task.Slot}}", "rows-1"],
  ] as const)
    it(`lets a service outside Compose mode share ${volume} if told to, and the doctor says so`, async () => {
      await upWithVolume(own, pg("db"));
      await rig.swarm(
        `service create -d --no-resolve-image --label ${SHARES_DATA_LABEL}=shop_db --mount src=${volume},dst=${DATA} postgres:17`,
      );
      const { Findings } = await send(rig.admin, "GET /skep/v1/health");
      assert.equal(Findings.filter(({ Code }) => Code === "databases-share-data").length, 1);
    });

  it("has the doctor name two servers outside Compose mode once both run on one node", async () => {
    const create = `service create --no-resolve-image --mount src=rows,dst=${DATA}`;
    const found = async () =>
      (await send(rig.admin, "GET /skep/v1/health")).Findings.filter(
        ({ Code }) => Code === "databases-share-data",
      );
    await rig.swarm(`${create} --name first postgres:17`);
    const label = `--label ${SHARES_DATA_LABEL}=first`;
    await rig.swarm(`${create} --name second ${label} postgres:17`);
    // The scripted agents choose the emptier of the two nodes.
    assert.deepEqual(await found(), []);
    await rig.swarm("service scale second=2");
    assert.match((await found())[0]?.Cause ?? "", /run two database servers on rows/);
  });

  it("refuses two services on one share, although constraints keep them on different nodes", async () => {
    const on = (role: string): string =>
      `deploy: { placement: { constraints: [node.role==${role}] } }`;
    const volumes = `volumes: { rows: { driver_opts: { type: nfs, device: ":/rows" } } }`;
    await assert.rejects(
      rig.up(pg("db", on("manager")) + pg("db2", on("worker")) + volumes),
      /at once|two database servers/,
    );
  });

  it("refuses replicas that would run servers on one share, also on different nodes", async () => {
    const create = `service create -d --no-resolve-image --name db --mount src=rows,dst=${DATA},volume-opt=type=nfs,volume-opt=device=:/rows`;
    const refused = { reason: "second-writer" } as const;
    for (const mode of ["--replicas 2", "--replicas 2 --replicas-max-per-node 1", "--mode global"])
      await rig.swarm(`${create} ${mode} postgres:17`, refused);
    await rig.swarm(`${create} --replicas-max-per-node 1 postgres:17`);
    await rig.swarm("service scale -d db=2", refused);
  });

  it("has the doctor name replicas that were allowed to run servers on one share", async () => {
    const mount = `src=rows,dst=${DATA},volume-opt=type=nfs,volume-opt=device=:/rows`;
    await rig.swarm(
      `service create --no-resolve-image --name db --label ${SHARES_DATA_LABEL}=db --replicas 2 --replicas-max-per-node 1 --mount ${mount} postgres:17`,
    );
    const found = async () =>
      (await send(rig.admin, "GET /skep/v1/health")).Findings.filter(
        ({ Code }) => Code === "databases-share-data",
      );
    const { Cause, Next } = (await found())[0]!;
    assert.match(Cause, /replicas of db run two database servers on rows, which is shared storage/);
    await rig.swarm(Next.replace("swarm ", ""));
    assert.deepEqual(await found(), []);
  });

  it("lets a job run a client beside the server", async () => {
    await one();
    await rig.swarm(job("replicated-job", "pg_dump app"));
    await untilEnded("job");
  });

  it("lets a job run a server before the database that waits for it, but not beside it", async () => {
    const db = pg("db", "depends_on: { upgrade: { condition: service_completed_successfully } }");
    await up(db + pg("upgrade"));
    await untilEnded("shop_upgrade");
    await up(db + pg("upgrade"));
    await rig.swarm("stop -p shop");
    await rig.swarm("start -p shop");
    const changed = db + pg("upgrade", "environment: [A=1]");
    await rig.up(changed + VOLUMES, "", { reason: "second-writer" });
    await rig.swarm("stop shop_db");
    await up(changed);
  });

  it("lets only one of several concurrent requests start a server", async () => {
    const names = ["a", "b", "c", "d"];
    await up(names.map((name) => pg(name, "scale: 0")).join(""));
    const results = await Promise.allSettled([
      ...names.map((name) => update(name, scaled(1))),
      copy("a", scaled(1)),
    ]);
    assert.deepEqual(
      results.flatMap((result) =>
        result.status === "rejected" ? result.reason.details.reason : [],
      ),
      Array(4).fill("second-writer"),
    );
  });

  it("checks a stored start again when its turn has come", async () => {
    await up("  slow: { image: web }\n" + pg("db", "scale: 0") + pg("db2", "depends_on: [slow]"));
    await rig.swarm("stop -p shop");
    await update("db", startedSpec);
    rig.cluster.fate = () => ({ prepareMs: 1_500 });
    await intent({ Action: "start", Services: ["shop_slow", "shop_db2"] });
    await update("db", scaled(1));
    const error = await eventually("it is refused", async () => (await read("db2")).Intent?.Error);
    assert.match(error, /two database servers/);
    assert.equal((await read("db2")).Spec.Labels?.["skep.stopped"], "true");
  });

  it("keeps an agreement for as long as that pair is in the files", async () => {
    const pair = pg("db") + pg("db2");
    await up(pair, "--data share");
    await up(pg("db") + pg("db2", "scale: 0"));
    await update("db2", scaled(1));
    await update("db", labelled({ "skep.stopped": "true" }));
    await update("db", startedSpec);
    await up(pair);
    await assert.rejects(update("db2", scaled(2)), errorWith({ reason: "second-writer" }));
    await rig.up(pair + pg("db3") + VOLUMES, "--yes", { reason: "open-questions" });
    await up(pg("db2"), "--prune --yes");
    assert.equal(await rig.labels(SHARES_DATA_LABEL), "");
  });

  it("lets a pair without a stored agreement be updated, stopped and removed", async () => {
    await up(pg("db") + pg("db2"), "--data share");
    await rig.cluster.store.update((tx) => {
      const service = tx.view.service.resolve("shop_db2");
      tx.update("service", { ...service, spec: withLabel(service.spec!, SHARES_DATA_LABEL, "") });
    });
    await up(pg("db", "environment: [A=1]") + pg("db2", "environment: [A=1]"));
    await update("db2", (spec) => withContainer(spec, { Env: ["A=2"] }));
    await update("db2", labelled({ "skep.stopped": "true" }));
    await assert.rejects(update("db2", startedSpec), errorWith({ reason: "second-writer" }));
    await send(rig.admin, "DELETE /services/:id", { id: "shop_db2" });
  });

  it("judges a deployment by its end state", async () => {
    await idle();
    await up(pg("db", "scale: 0") + pg("db2"));
    assert.equal((await read("db2")).Spec.Mode?.Replicated?.Replicas, 1);
  });
});
