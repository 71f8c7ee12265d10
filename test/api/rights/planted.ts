/** A swarm and an engine with a marker in each place where users put passwords, or where an error may repeat one. */
import { send } from "../../../client/api.ts";
import { untilStored } from "../../../manager/node-work/until-stored.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, UpdateStatusState } from "../../../proto/generated.ts";
import type { TeamCluster } from "../team-cluster.ts";

/** Every marker that {@link mark} has made. */
export const PLANTED = new Set<string>();

function mark(place: string): string {
  PLANTED.add(`pw_${place}_`);
  return `pw_${place}_`;
}

/** The markers in a reply, also those in the data of configs. */
export function markersIn(reply: string): readonly string[] {
  const data = [...reply.matchAll(/"Data":"([\w+/=]+)"/g)].map(([, text = ""]) => atob(text));
  return [reply, ...data].join().match(/pw_[a-z\d]+_/g) ?? [];
}

const cifs = (place: string) => ({ type: "cifs", device: "//nas/a", o: `password=${mark(place)}` });

const COMPOSE = `
services:
  web:
    image: web:1
    entrypoint: [serve, "--key=\${ENTRY}"]
    command: ["\${ARG}"]
    env_file: app.env
    environment: { DATABASE_URL: "postgres://app:\${DB}@db/shop" }
    labels: { token: "\${LABEL}" }
    healthcheck: { test: "check -p \${CHECK}" }
    logging: { driver: splunk, options: { splunk-token: "\${LOG}" } }
    volumes: ["share:/share", "data:/data"]
    configs: [page]
    networks: { default: { driver_opts: { key: "\${ATTACH}" } } }
    deploy: { labels: { dept: red, skep.team: red, basicauth.users: "\${USERS}" } }
volumes:
  data:
  share:
    labels: { key: "\${VOLUMELABEL}" }
    driver_opts: { type: cifs, device: //nas/a, o: "password=\${CIFS}" }
configs:
  page: { content: "password \${CONFIG}", labels: { dept: red, skep.team: red } }
networks:
  default: { labels: { dept: red, skep.team: red, key: "\${NETWORKLABEL}" } }
`;

const OWNED = { dept: "red", "skep.team": "red" };

function workload(place: string, Image: string = "web:1") {
  const Args = ["run", mark(`${place}arg`)];
  return { ContainerSpec: { Image, Args, Env: [`KEY=${mark(`${place}env`)}`] } };
}

function hooks(place: string): string {
  return JSON.stringify([{ Command: ["tell", mark(place)], Env: [`KEY=${mark(`${place}env`)}`] }]);
}

/** The service `api`, with what Compose has no key for. */
function apiSpec(release: string) {
  const LogDriver = { Name: "loki", Options: { "loki-url": `https://a:${mark("loki")}@logs` } };
  const Labels = {
    ...OWNED,
    "skep.sidecars": JSON.stringify([
      { Name: "proxy", TaskTemplate: { ...workload("sidecar"), LogDriver } },
    ]),
    "skep.pre-start": JSON.stringify([{ PerReplica: true, TaskTemplate: workload("step") }]),
    "skep.post-start": hooks("poststart"),
    "skep.pre-stop": hooks("prestop"),
    "skep.ready": `http:80/ready?token=${mark("ready")}`,
    "skep.ready.headers": `Host: a,Authorization: Bearer ${mark("readyheader")}`,
    "skep.live": `http:80/?token=${mark("live")}`,
    "skep.live.headers": `X-Key: ${mark("liveheader")}`,
    "skep.update.gate.command": `gate ${mark("gate")}`,
    "skep.update.gate.metric": `http://metrics.invalid/?key=${mark("gatemetric")} < 1`,
    "skep.autoscale": `min=1,max=2,metric=http://metrics.invalid/?key=${mark("scale")} / 5`,
    "skep.backup.schedule": "0 3 * * *",
    "skep.backup.command": `dump -p${mark("backup")}`,
    "skep.backup.check": `verify -p${mark("drill")}`,
  };
  const Mounts = [{ Type: "volume", Source: "api_data", Target: "/data" }];
  const ContainerSpec = { ...workload(release).ContainerSpec, Mounts };
  return { Name: "api", Labels, TaskTemplate: { ContainerSpec } };
}

/** What a Docker Engine answers, by path. */
export function engineReplies(): Record<string, unknown> {
  const Labels = { key: mark("enginelabel"), "com.docker.compose.config-hash": mark("hash") };
  const Config = {
    Env: [`KEY=${mark("engineenv")}`],
    Cmd: [mark("cmd")],
    Entrypoint: ["sh", "-c", mark("engineentry")],
    Healthcheck: { Test: ["CMD-SHELL", mark("enginecheck")] },
    OnBuild: [`ENV KEY=${mark("onbuild")}`],
    Labels,
  };
  const listed = { Id: "c1", Names: ["/c1"], Command: `serve ${mark("listed")}`, Labels };
  const volume = { Name: "local1", Mountpoint: "/v", Options: cifs("enginecifs"), Labels };
  return {
    "/info": { ID: "engine", HttpProxy: `http://a:${mark("proxy")}@proxy:3128` },
    "/containers/json": [listed],
    "/containers/c1/json": {
      Id: "c1",
      Path: `serve ${mark("path")}`,
      Args: [mark("enginearg")],
      Config,
      State: {
        Error: `failed to mount local volume: data: password=${mark("stateerror")}`,
        Health: { Log: [{ Output: mark("healthlog") }] },
      },
      HostConfig: {
        Annotations: { key: mark("annotation") },
        LogConfig: { Type: "splunk", Config: { "splunk-token": mark("enginelog") } },
        Mounts: [{ VolumeOptions: { DriverConfig: { Options: cifs("mount") } } }],
      },
    },
    "/containers/c1/top": { Titles: ["PID", "CMD"], Processes: [["1", `serve ${mark("top")}`]] },
    "/images/json": [{ Id: "i1", Labels }],
    "/images/c1/json": { Id: "i1", Config, ContainerConfig: Config },
    "/images/c1/history": [{ CreatedBy: `RUN |1 KEY=${mark("buildarg")} make` }],
    "/volumes": { Volumes: [volume], Warnings: null },
    "/volumes/local1": { ...volume, Status: { key: mark("volumestatus") } },
    "/system/df": {
      Containers: [listed],
      Volumes: [volume],
      BuildCache: [{ Description: `mount / from exec make ${mark("cache")}` }],
    },
    "/events": {
      Type: "container",
      status: `exec_start: check ${mark("eventstatus")}`,
      Action: `exec_start: check ${mark("eventaction")}`,
      Actor: { ID: "c1", Attributes: { name: "c1", key: mark("eventlabel") } },
      scope: "local",
    },
  };
}

async function plantSpecs({ admin }: TeamCluster): Promise<void> {
  const names = [...COMPOSE.matchAll(/\$\{(\w+)\}/g)].map(([, name = ""]) => name);
  const DotEnv = names.map((name) => `${name}=${mark(name.toLowerCase())}`).join("\n");
  const Files = Object.entries({
    "compose.yaml": COMPOSE,
    "app.env": `STRIPE_KEY=${mark("envfile")}`,
  }).map(([Path, data]) => ({ Path, Data: btoa(data) }));
  await send(admin, "POST /skep/v1/stacks/:name", {
    name: "shop",
    body: { Files, DotEnv, ComposeFiles: ["compose.yaml"], ResolveImage: "never" },
  });
  const Labels = { ...OWNED, "skep.runtime": "process" };
  await send(admin, "POST /services/create", {
    body: { Name: "job", Labels, TaskTemplate: workload("process", "process") },
  });
  await send(admin, "POST /services/create", { body: apiSpec("earlier") });
  const { Spec, Version } = await send(admin, "GET /swarm");
  const LogDriver = { Name: "splunk", Options: { "splunk-token": mark("defaultlog") } };
  await send(admin, "POST /swarm/update", {
    query: { version: Version.Index },
    body: { ...Spec, TaskDefaults: { LogDriver } },
  });
}

/** Plants the markers, and returns the names and IDs of the objects that have them. */
export async function plant(swarm: TeamCluster, signal: AbortSignal): Promise<readonly string[]> {
  const { store } = swarm.cluster;
  const running = (name: string) =>
    untilStored(
      store,
      (view) =>
        [...view.task.by("service", view.service.resolve(name).id)].find(
          ({ status }) => status?.state === TaskState.RUNNING,
        ),
      signal,
    );
  await plantSpecs(swarm);
  const [api, web, job] = [await running("api"), await running("shop_web"), await running("job")];
  const version = (await send(swarm.admin, "GET /services/:id", { id: "api" })).Version.Index;
  await send(swarm.admin, "POST /services/:id/update", {
    id: "api",
    query: { version },
    body: { ...apiSpec("later"), UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0 } },
  });
  await store.update((tx) => {
    const service = tx.view.service.resolve("api");
    const failure = `due to failure of task ${api.id}: ${mark("updatefailure")}`;
    tx.update("service", {
      ...service,
      updateStatus: make("UpdateStatus", {
        state: UpdateStatusState.PAUSED,
        message: `update paused because its gate's command failed: ${mark("gateoutput")}`,
        failure,
      }),
      backupStatus: make("BackupStatus", {
        triedAtMs: 1,
        error: `the command in api.1 ended with exit code 1, so no backup was made: ${mark("dumpoutput")}`,
      }),
      drillStatus: make("DrillStatus", {
        check: service.spec?.volumeBackup?.check,
        failure: make("DrillFailure", { set: "s", reason: "failed", output: mark("drilloutput") }),
      }),
    });
    const container = make("ContainerStatus", {
      notReady: `readiness probe http:80/: ${mark("notready")}`,
    });
    const { status: up } = web;
    tx.update("task", { ...tx.view.task.resolve(web.id), status: up && { ...up, container } });
    const err = `unhealthy process: ${mark("checkoutput")}`;
    const status = make("TaskStatus", { ...job.status, state: TaskState.FAILED, err });
    tx.update("task", { ...tx.view.task.resolve(job.id), status });
  });
  const objects = ["shop", "shop_web", "api", "job", "shop_page", "shop_default", "c1", "local1"];
  return [...objects, api.id, web.id, job.id, web.nodeId];
}
