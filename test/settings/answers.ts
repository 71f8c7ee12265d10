/** The swarm that `stage.ts` shows to commands: three nodes, and the stack `shop` with the service `web`. */
import type { Call } from "../../client/api.ts";
import { SwarmError } from "../../lib/errors.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { node, service, task } from "../cli/objects.ts";
import type { Json } from "../fakes/docker-api.ts";
import { tarOf } from "../fakes/tar.ts";

const id = (text: string): string => text.padEnd(25, "0");
const TIME = "2026-11-20T09:00:00Z";
const STAMPS = { Version: { Index: 3 }, CreatedAt: TIME, UpdatedAt: TIME };
const STACK = { "com.docker.stack.namespace": "shop" };
const ARCHIVE = tarOf({ file: "content" });

/** The files that commands can read. */
export const FILES: Readonly<Record<string, string | Uint8Array>> = {
  file: "content",
  pass: "from-file",
  env: "AWS_ACCESS_KEY_ID=key",
  "-": ARCHIVE,
  "/docker/config.json": '{"auths":{"docker.io":{"username":"ann","password":"x"}}}',
  "compose.yaml": "services: {web: {image: nginx}, extra: {image: redis, profiles: [more]}}",
  "build.yaml": "services: {app: {image: app, build: .}}",
  "power.yaml": "services: {web: {image: nginx, privileged: true}}",
  "variable.yaml": 'services: {web: {image: nginx, hostname: "${NAME:-plain}"}}',
  "/variables": "NAME=from-file",
  "other.yaml": "services: {other: {image: nginx}}",
  ...Object.fromEntries(
    ["ca", "cert", "key", "token"].map((name) => [`/${name}`, `PEM of ${name}`]),
  ),
};

function inStack(name: string, labels: Json = {}, more: Json = {}): Json {
  const made = service(name, name, 2);
  const spec = made["Spec"] as Json;
  const TaskTemplate = {
    ContainerSpec: { Image: `nginx:1.25@sha256:${"a".repeat(64)}` },
    LogDriver: { Name: "syslog", Options: { a: "1" } },
  };
  return { ...made, Spec: { ...spec, TaskTemplate, Labels: { ...STACK, ...labels }, ...more } };
}

const at = (Addr: string): Json => ({ Status: { State: "ready", Addr } });
const ManagerStatus = { Leader: true, Reachability: "reachable", Addr: "203.0.113.71:2377" };
const OBJECTS: Readonly<Record<string, readonly Json[]>> = {
  nodes: [node("aa", "alpha", { ManagerStatus }), node("bb", "beta", at("203.0.113.72"))],
  services: [
    inStack("web", { "skep.depends-on": "db" }),
    inStack("db", {}, { Networks: [{ Target: "beside" }] }),
  ],
  tasks: [
    task("t1", { service: "web", slot: 1, node: "aa" }, "running"),
    task("t2", { service: "web", slot: 2, node: "bb" }, "running"),
  ],
  networks: [{ Id: id("n1"), Name: "front", Scope: "swarm", Driver: "overlay", Created: TIME }],
  secrets: [{ ID: id("s1"), ...STAMPS, Spec: { Name: "pw", Labels: {} } }],
  configs: [{ ID: id("c1"), ...STAMPS, Spec: { Name: "conf", Labels: {}, Data: "" } }],
};

const CLUSTER = {
  ID: "cluster",
  ...STAMPS,
  Spec: {},
  TLSInfo: { TrustRoot: "PEM" },
  JoinTokens: { Worker: "W" },
};
const NODE = { Node: "alpha", NodeID: id("aa") };
const VOLUME = {
  ...NODE,
  Name: "data",
  Size: 1,
  Users: [],
  Labels: {},
  Runtime: "docker",
  IsLocal: true,
};
const MOVE = {
  TaskID: id("t1"),
  ServiceID: id("web"),
  ServiceName: "web",
  Slot: 1,
  State: "done",
  Reason: "",
};
const TOKEN = {
  ID: id("j1"),
  Name: "ci",
  Role: "worker",
  Labels: {},
  Uses: 0,
  UsesMax: 0,
  From: [],
  CreatedAt: TIME,
};
const CHANGE = {
  Version: 7,
  Time: TIME,
  Action: "create",
  Kind: "service",
  ID: id("web"),
  Name: "web",
  Fields: [],
};
const SUMMARY = {
  nodeId: id("aa"),
  clusterId: "c",
  objects: {},
  managers: [],
  takenAtMs: 0,
  hostname: "alpha",
  index: 1,
};

/** Answers by method and end of the path. */
const ANSWERS: Readonly<Record<string, unknown>> = {
  "GET /skep/v1/managers": [],
  "GET summary": SUMMARY,
  "GET /swarm": CLUSTER,
  "GET /version": { Version: "28", Components: [] },
  "GET /volumes": { Volumes: [] },
  "GET /containers/json": [],
  "GET /v1/health": { Findings: [], Passed: ["all"] },
  "GET /v1/host": { ReplacedStates: [] },
  "GET /unlockkey": { UnlockKey: "SWMKEY-1-abc" },
  "GET /v1/volumes": {
    Volumes: [VOLUME, { ...VOLUME, Name: "mounted", IsMounted: true }],
    SkippedNodes: [],
  },
  "GET /v1/images": {
    Images: [{ ...NODE, ID: "sha256:1d", Tags: ["app:1"], Digests: [], Size: 1, CreatedAt: TIME }],
    SkippedNodes: [],
  },
  "GET /v1/volume-backups": {
    Backups: [{ ID: "b1", Volume: "data", Size: 1, CreatedAt: TIME, StoredOn: [] }],
    SkippedNodes: [],
  },
  "GET /v1/volume-operations": [
    { ID: "o1", Kind: "backup", Subject: "web", Phase: "failed", Attempts: 1, CreatedAt: TIME },
  ],
  "POST /plan-restore": {
    ID: "p1",
    CreatedAt: TIME,
    Volumes: [],
    Stopped: [],
    Uncovered: [],
    Warnings: [],
    IsUndoable: true,
  },
  "DELETE /v1/volume-backups": { SkippedNodes: [] },
  "GET /v1/join-tokens": [TOKEN],
  "POST /v1/join-tokens": { ...TOKEN, Token: "SWMTKN" },
  "GET /v1/teams": [{ ID: id("t1"), Name: "web", Quota: [], CreatedAt: TIME }],
  "GET /v1/receivers": [{ ID: id("r1"), Name: "chat", Host: "chat.test", CreatedAt: TIME }],
  "GET /v1/proxy": { HTTPPort: 80, TrustedProxies: [] },
  "POST /v1/proxy": { ServiceID: id("web") },
  "POST /v1/proxy/account": { State: "accepted" },
  "POST /v1/renewals": { Names: ["a.test"], Skipped: [] },
  "GET /v1/renewals": [{ Name: "a.test", State: "done", ExpiresAt: TIME }],
  "GET /v1/sites": [{ URL: "https://a.test", ServiceName: "web", State: "ready" }],
  "GET /v1/stacks/shop": { CanStore: true },
  "GET /v1/rollouts": [
    {
      Service: inStack("web"),
      State: "running",
      Done: 2,
      Total: 2,
      Slots: ["1/2", "2/2"].map((Name) => ({ Name, State: "running" })),
    },
  ],
  "POST /v1/intents": { ID: 3, Targets: [], Leftovers: [], Warnings: [] },
  "GET /v1/offsite": { Repository: "/r" },
  "POST /v1/oidc": { Issuer: "https://id.test" },
  "GET /v1/changes": { Changes: [CHANGE] },
  "GET /history": {
    Revisions: [{ Revision: 1, Current: true, Time: TIME, Spec: inStack("web")["Spec"] }],
  },
  "GET /autoscale": { Replicas: 2, Decisions: [] },
  "GET /why": { TaskID: id("t1"), Nodes: [] },
  "GET /what-if": { Services: [] },
  "GET /plan": { Services: [] },
  "GET /nodes/times": [],
  "POST /plan": { Placements: [], Kept: 0, Replaced: 0, Removed: 0, Waiting: 0, Explanation: "" },
  "GET /v1/moves": { Moves: [MOVE] },
  "POST /rebalance": { Moves: [MOVE] },
  "POST /v1/addresses": { Connected: true, ForeignAddresses: [] },
  "POST /evict": { Nodes: [] },
  "POST /links": { URL: "http://link.test" },
  "POST /swarm/init": id("aa"),
  "POST /create": { ID: id("web"), Id: id("n1") },
  "POST /v1/receivers": { ID: id("r1") },
};

function info(host: string): Json {
  const state = host === "new" ? "inactive" : "active";
  const NodeID = id(["203.0.113.72", "far"].includes(host) ? "bb" : "aa");
  return {
    Name: "alpha",
    Swarm: {
      NodeID,
      LocalNodeState: state,
      ControlAvailable: true,
      VolumePolicy: "wait",
      Cluster: CLUSTER,
    },
  };
}

/** The objects that pass the filters `service`, `node` and `runtime`. */
function filtered(objects: readonly Json[], { query }: Call): readonly Json[] {
  const filters = JSON.parse(String(query?.["filters"] ?? "{}")) as Record<
    string,
    object | undefined
  >;
  const passes = (key: string, value: unknown): boolean =>
    Object.keys(filters[key] ?? { "": true }).some((wanted) => String(value).startsWith(wanted));
  return objects.filter(
    (one) =>
      passes("service", one["ServiceID"]) && passes("node", one["NodeID"]) && !filters["runtime"],
  );
}

/** The reply to a request for a stack's deployment, which changes the service `web`. */
function deploymentReply(isPlan: boolean): Json {
  const Local = { LostFiles: [], Copies: [], Directories: [], KnownNotes: [] };
  const plan = { ID: "p1", Objects: [], Services: [], Removed: ["old"], LeftOver: [], Effects: [] };
  const Services = [{ ID: id("web"), Name: "web", Changed: true }];
  return { ...(isPlan ? plan : { Services }), Local, Warnings: [] };
}

/** The answer of the machine `host`. Other changes succeed; other reads throw `not-found`. */
export function answerTo(call: Call, host: string): unknown {
  const { method, path } = call;
  if (path === "/info") return info(host);
  if ((call.body as Json | undefined)?.["Project"]) return deploymentReply(path.endsWith("/plan"));
  if (path.startsWith("/distribution/"))
    return { Descriptor: { digest: `sha256:${"a".repeat(64)}` } };
  const ends = Object.keys(ANSWERS).filter(
    (key) => key.startsWith(method) && path.endsWith(key.split(" ")[1] ?? ""),
  );
  const end = ends.toSorted((a, b) => b.length - a.length)[0];
  if (end) return ANSWERS[end];
  if (method !== "GET") return undefined;
  const [, kind = "", ref] = path.split("/");
  const objects = OBJECTS[kind];
  if (objects && ref === undefined) return filtered(objects, call);
  const isNamed = new RegExp(`^{"I[Dd]":"${ref}|"(Name|Hostname)":"${ref}"`);
  const found = objects?.find((one) => isNamed.test(JSON.stringify(one)));
  if (found) return found;
  throw new SwarmError("not-found", `${path}: page not found`);
}

/** The body of a streamed answer. */
export function streamFor({ path, query }: Call): readonly Buffer[] {
  if (path.endsWith("/stats"))
    return [1, 2, 3].map(() => Buffer.from(`{"TaskID":"${id("t1")}"}\n`));
  if (!path.endsWith("/logs")) return [Buffer.from("state")];
  const of = `com.docker.swarm.node.id=${id("aa")},com.docker.swarm.service.id=${id("web")},com.docker.swarm.task.id=${id("t1")}`;
  const line = `${query?.["timestamps"] ? `${TIME} ` : ""}${query?.["details"] ? `${of},zone=a ` : ""}hello\n`;
  return [encodeFrame(EXEC_FRAMES.stdout, Buffer.from(line))];
}

/** What an upgraded connection carries: one step of progress, an archive, and the end. */
export function framesFor({ path }: Call): Buffer {
  if (path === "/skep/v1/restore") return Buffer.from(JSON.stringify(SUMMARY));
  const step = { Step: "move", Subject: "web.1", Node: "alpha", Message: "", Done: 0, Total: 0 };
  const file = Buffer.from(`${JSON.stringify({ Path: "/data/a", Type: "file", Set: "s1" })}\n`);
  return Buffer.concat([
    encodeFrame(EXEC_FRAMES.progress, Buffer.from(JSON.stringify(step))),
    ...(/backup/.test(path) ? [encodeFrame(EXEC_FRAMES.stdout, ARCHIVE)] : []),
    ...(path.endsWith("read-files") ? [encodeFrame(EXEC_FRAMES.stdout, file)] : []),
    encodeFrame(EXEC_FRAMES.exit, Buffer.from("0")),
  ]);
}
