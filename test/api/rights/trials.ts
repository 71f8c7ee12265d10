/** Who may use each route and option, stated independently of the tables. A new row of those needs a line here. */
import type { Query } from "../../../client/api.ts";
import type { RouteKey } from "../../../contract/routes/table.ts";
import { systemClock } from "../../../lib/clock.ts";

export type Kind = "service" | "task" | "network" | "secret" | "config";

/** The object that a request is about. */
export interface Target {
  readonly ref: string;
  readonly name: string;
  readonly version: number;
}

export interface Trial {
  /** The lowest role. */
  readonly role: "viewer" | "operator";
  /** Of the callers who are limited to a team or a label, those who may use it; both by default. */
  readonly limited?: "teams" | "none";
  /** Outside teams, only admins may use it. */
  readonly needsTeam?: true;
  /** It is tried on an own, a foreign and an unowned object of this kind. */
  readonly on?: Kind;
  /** The response names own objects, and for limited callers no others. */
  readonly lists?: true;
  /** `label=` does not hide the objects of others. */
  readonly ignoresLabel?: true;
  readonly input?: (target: Target) => { readonly query?: Query; readonly body?: object };
}

/** The label of the callers with `label=`. */
export const OWN_LABELS = { dept: "red" };

export const serviceOf = (Name: string, labels: object = {}, task: object = {}) => ({
  Name,
  Labels: { ...OWN_LABELS, ...labels },
  TaskTemplate: { ContainerSpec: { Image: "web:1" }, ...task },
});

const view = (more?: Partial<Trial>): Trial => ({ role: "viewer", ...more });
const operate = (more?: Partial<Trial>): Trial => ({ role: "operator", ...more });
const ANYONE = view();
const UNLIMITED = view({ limited: "none" });
/** These consist of other requests. ownership.long.test.ts tries them on foreign stacks. */
const STACK = operate();
/** The leader limits these to what the team owns: see test/manager/volumes/team-scope.test.ts. */
const DATA_LIST = view({ limited: "teams" });
const DATA_WORK = operate({ needsTeam: true });
/** receivers.test.ts tries them on those of others. */
const OWN_RECEIVERS = operate({ needsTeam: true });

const file: Trial["input"] = ({ name, version }) => ({
  query: { version },
  body: { Name: name, Labels: OWN_LABELS, Data: "eA==" },
});
const service: Trial["input"] = ({ ref, name, version }) => ({
  query: { version, id: ref },
  body: serviceOf(name),
});

/** A route without a line must be for admins only. */
export const ROUTE_TRIALS: Partial<Record<RouteKey, Trial>> = {
  "GET /_ping": ANYONE,
  "HEAD /_ping": ANYONE,
  "GET /version": ANYONE,
  "GET /info": ANYONE,
  "GET /events": view({
    limited: "teams",
    lists: true,
    input: () => ({
      query: { since: 0, until: systemClock.now() / 1_000, filters: '{"scope":["swarm"]}' },
    }),
  }),
  "GET /system/df": UNLIMITED,
  "GET /nodes": ANYONE,
  "GET /nodes/:id": ANYONE,
  "GET /services": view({ lists: true }),
  "GET /services/:id": view({ on: "service" }),
  "POST /services/create": operate({ input: service }),
  "POST /services/:id/update": operate({ on: "service", input: service }),
  "DELETE /services/:id": operate({ on: "service" }),
  "GET /services/:id/logs": operate({ on: "service" }),
  "GET /tasks": view({ lists: true }),
  "GET /tasks/:id": view({ on: "task" }),
  "GET /tasks/:id/logs": operate({ on: "task" }),
  "GET /secrets": operate({ lists: true }),
  "GET /secrets/:id": operate({ on: "secret" }),
  "POST /secrets/create": operate({ input: file }),
  "POST /secrets/:id/update": operate({ on: "secret", input: file }),
  "DELETE /secrets/:id": operate({ on: "secret" }),
  "GET /configs": view({ lists: true }),
  "GET /configs/:id": view({ on: "config" }),
  "POST /configs/create": operate({ input: file }),
  "POST /configs/:id/update": operate({ on: "config", input: file }),
  "DELETE /configs/:id": operate({ on: "config" }),
  "GET /networks": view({ lists: true, ignoresLabel: true }),
  "GET /networks/": view({ lists: true, ignoresLabel: true }),
  "GET /networks/:id": view({ on: "network", ignoresLabel: true }),
  "POST /networks/create": operate({
    input: ({ name }) => ({ body: { Name: name, Driver: "overlay" } }),
  }),
  "DELETE /networks/:id": operate({ on: "network" }),
  "GET /volumes": ANYONE,
  "GET /volumes/:name": ANYONE,
  "GET /containers/json": UNLIMITED,
  "GET /containers/:id/json": UNLIMITED,
  "GET /containers/:id/top": operate({ limited: "none" }),
  "GET /images/json": UNLIMITED,
  "GET /images/:image/json": UNLIMITED,
  "GET /images/:image/history": UNLIMITED,
  "GET /distribution/:image/json": operate(),

  "GET /skep/v1/openapi.json": ANYONE,
  "GET /skep/v1/health": ANYONE,
  "GET /skep/v1/whoami": ANYONE,
  "POST /skep/v1/dashboard/links": ANYONE,
  "GET /skep/v1/changes": operate({ limited: "teams" }),
  "GET /skep/v1/rule-exceptions": view({ limited: "teams" }),
  "GET /skep/v1/usage": view({ limited: "teams" }),
  "POST /skep/v1/stacks/:name/plan": STACK,
  "POST /skep/v1/stacks/:name": STACK,
  "GET /skep/v1/rollouts": ANYONE,
  "GET /skep/v1/stacks": ANYONE,
  "GET /skep/v1/stacks/:name": STACK,
  "POST /skep/v1/stacks/:name/commit": STACK,
  "DELETE /skep/v1/stacks/:name": STACK,
  "GET /skep/v1/stacks/:name/files": STACK,
  "POST /skep/v1/stacks/:name/rollback": STACK,
  "POST /skep/v1/intents": operate({
    on: "service",
    // A stop would leave the later trials without tasks.
    input: ({ ref }) => ({ body: { Action: "start", Services: [ref] } }),
  }),
  "POST /skep/v1/services/plan": operate({ on: "service", input: service }),
  "GET /skep/v1/services/:id/history": view({ on: "service" }),
  "GET /skep/v1/services/:id/autoscale": view({ on: "service" }),
  "GET /skep/v1/services/:id/usage": view({ on: "service" }),
  "POST /skep/v1/services/:id/continue": operate({ on: "service" }),
  "POST /skep/v1/services/:id/pause": operate({ on: "service" }),
  "POST /skep/v1/services/:id/abort": operate({ on: "service" }),
  "POST /skep/v1/services/:id/run": operate({ on: "service" }),
  "POST /skep/v1/services/run": operate({
    on: "service",
    input: ({ name }) => ({ body: { Spec: serviceOf(name) } }),
  }),
  "POST /skep/v1/services/:id/move": operate({ limited: "teams", on: "service" }),
  "GET /skep/v1/services/:id/move-plan": view({ limited: "teams", on: "service" }),
  "POST /skep/v1/services/rebalance": operate({
    limited: "none",
    input: () => ({ body: { DryRun: true } }),
  }),
  "GET /skep/v1/moves": UNLIMITED,
  "GET /skep/v1/tasks/:id/why": view({ on: "task" }),
  "DELETE /skep/v1/tasks/:id": operate({ on: "task" }),
  "GET /skep/v1/tasks/:id/top": operate({ on: "task" }),
  "POST /skep/v1/tasks/:id/signal": operate({ on: "task" }),
  "POST /skep/v1/tasks/:id/exec": operate({ on: "task" }),
  "POST /skep/v1/tasks/:id/archive": operate({
    on: "task",
    input: () => ({ body: { Action: "stat", Path: "/" } }),
  }),
  "POST /skep/v1/tasks/:id/dial": operate({ on: "task" }),
  "GET /skep/v1/stats": operate({ on: "task", input: ({ ref }) => ({ query: { task: ref } }) }),
  "GET /skep/v1/nodes/what-if": UNLIMITED,
  "GET /skep/v1/nodes/:id/plan": UNLIMITED,
  "GET /skep/v1/nodes/load": UNLIMITED,
  "GET /skep/v1/nodes/times": ANYONE,
  "GET /skep/v1/nodes/:id/usage": UNLIMITED,
  "GET /skep/v1/nodes/:id/networks": ANYONE,
  "GET /skep/v1/nodes/:id/drain-plan": UNLIMITED,
  "POST /skep/v1/networks/plan": operate({
    input: ({ name }) => ({ body: { Name: name, Driver: "overlay" } }),
  }),
  "GET /skep/v1/networks/usage": view({ lists: true, ignoresLabel: true }),
  "GET /skep/v1/proxy": ANYONE,
  "GET /skep/v1/sites": DATA_LIST,
  // site-maintenance.test.ts tries it on the sites of others.
  "POST /skep/v1/sites/maintenance": operate({
    limited: "teams",
    input: ({ ref }) => ({ body: { Target: ref, On: true } }),
  }),
  "GET /skep/v1/renewals": DATA_LIST,
  "POST /skep/v1/renewals": DATA_WORK,
  "GET /skep/v1/images": DATA_LIST,
  "GET /skep/v1/images/kept": DATA_LIST,
  "GET /skep/v1/offsite/contents": DATA_LIST,
  "GET /skep/v1/volumes": DATA_LIST,
  "GET /skep/v1/volume-backups": DATA_LIST,
  "GET /skep/v1/volume-operations": DATA_LIST,
  "POST /skep/v1/services/:id/backup": operate({ needsTeam: true, on: "service" }),
  "POST /skep/v1/services/:id/restore": operate({ needsTeam: true, on: "service" }),
  "POST /skep/v1/services/:id/read-files": operate({ needsTeam: true, on: "service" }),
  "POST /skep/v1/services/:id/restore-files": operate({ needsTeam: true, on: "service" }),
  "POST /skep/v1/services/:id/drill": operate({ needsTeam: true, on: "service" }),
  "POST /skep/v1/images/push": DATA_WORK,
  "DELETE /skep/v1/volumes/:name": DATA_WORK,
  "POST /skep/v1/volumes/:name/choose": DATA_WORK,
  "POST /skep/v1/volumes/:name/restore": DATA_WORK,
  "POST /skep/v1/volumes/:name/backup": DATA_WORK,
  "POST /skep/v1/volume-backups/read": DATA_WORK,
  "POST /skep/v1/volume-backups/plan-restore": DATA_WORK,
  "POST /skep/v1/volume-backups/restore": DATA_WORK,
  "POST /skep/v1/stacks/:name/backup": DATA_WORK,
  "GET /skep/v1/receivers": OWN_RECEIVERS,
  "POST /skep/v1/receivers": OWN_RECEIVERS,
  "DELETE /skep/v1/receivers/:id": OWN_RECEIVERS,
  "POST /skep/v1/receivers/:id/test": OWN_RECEIVERS,
  "GET /skep/v1/teams": ANYONE,
  "POST /skep/v1/login": ANYONE,
  "POST /skep/v1/login/keys": ANYONE,
  "DELETE /skep/v1/login": ANYONE,
  "GET /skep/v1/host": ANYONE,
  "GET /skep/v1/managers": ANYONE,
};

/**
 * Who may set a value:
 * - `operator`: any, on their own service;
 * - `hook`: the same, but not on a service with control over its node, because it is a command that runs there;
 * - `no-team`: operators outside teams, because it names a foreign object;
 * - `no-label`: operators of a team or of the whole swarm, because names are not granted to a label;
 * - `admin`: nobody else.
 */
export type Setter = "operator" | "hook" | "no-team" | "no-label" | "admin";

const HOOK_TRIALS = {
  hook: '[{"Command":["true"]}]',
  admin: '[{"Command":["true"],"Privileged":true}]',
};

function extraTrials(fields: object) {
  const entry = { ...fields, TaskTemplate: { ContainerSpec: { Image: "web:1" } } };
  return {
    hook: JSON.stringify([entry]),
    admin: JSON.stringify([{ ...entry, Labels: { "skep.privileged": "true" } }]),
  };
}

/** Values for each option of a service. Those of the swarm are set through routes for admins. */
export const OPTION_TRIALS: Readonly<Record<string, Partial<Record<Setter, string>>>> = {
  "skep.runtime": { operator: "process" },
  "skep.compose": { operator: "true" },
  "skep.team": { admin: "blue" },
  "skep.root-fs": { admin: "/srv/root" },
  "skep.privileged": { admin: "true" },
  "skep.host-namespaces": { admin: "pid" },
  "skep.devices": { admin: "/dev/fuse" },
  "skep.device-cgroup-rules": { admin: "c 189:* rwm" },
  "skep.engine-socket": { operator: "own" },
  "skep.secret-env": { operator: "PASSWORD=password" },
  "skep.writable-secrets": { operator: '["password"]' },
  "skep.read-only-directories": { operator: '[{"Name":"/c","UID":"0","GID":"0","Mode":493}]' },
  "skep.sidecars": extraTrials({ Name: "proxy" }),
  "skep.sidecar.stop": { operator: "after" },
  "skep.sidecar.essential": { operator: "false" },
  "skep.pre-start": extraTrials({ PerReplica: true }),
  "skep.post-start": HOOK_TRIALS,
  "skep.pre-stop": HOOK_TRIALS,
  "skep.strategy": { operator: "binpack" },
  "skep.affinity": { operator: "tier=db" },
  "skep.anti-affinity": { operator: "tier=db" },
  "skep.scheduler": { operator: "mine" },
  "skep.volume": { operator: "sticky" },
  // It needs a bind mount.
  "skep.data": { admin: "/data" },
  "skep.schedule": { operator: "0 3 * * *" },
  "skep.schedule.time-zone": { operator: "UTC" },
  "skep.schedule.concurrency": { operator: "forbid" },
  "skep.schedule.starting-deadline": { operator: "1m" },
  "skep.ready": { operator: "http:80" },
  "skep.ready.headers": { operator: "Host: a" },
  "skep.ready.interval": { operator: "7s" },
  "skep.ready.timeout": { operator: "7s" },
  "skep.ready.retries": { operator: "7" },
  "skep.ready.start-period": { operator: "7s" },
  "skep.live": { operator: "http:80" },
  "skep.live.headers": { operator: "Host: a" },
  "skep.live.interval": { operator: "7s" },
  "skep.live.timeout": { operator: "7s" },
  "skep.live.retries": { operator: "7" },
  "skep.live.start-period": { operator: "7s" },
  "skep.depends-on": { operator: "of-red", "no-team": "OF-BLUE" },
  "skep.update.deadline": { operator: "1m" },
  "skep.update.gate.command": { hook: "true" },
  "skep.update.gate.metric": { admin: "http://metrics.invalid < 1" },
  "skep.update.steps": { operator: "50%, wait" },
  // An address needs a network with its subnet: see test/cli/fixed-addresses.test.ts.
  "skep.network.addresses": { operator: "" },
  "skep.network.external-policy": { operator: "local" },
  "skep.network.proxy-protocol": { operator: "v2" },
  "skep.network.session-affinity": { operator: "client-address" },
  "skep.publish.PORT/PROTOCOL": { operator: "eth0" },
  "skep.autoscale": {
    operator: "min=1,max=2,cpu=70%",
    admin: "min=1,max=2,metric=http://metrics.invalid / 5",
  },
  "skep.https": { "no-label": "a.test:80" },
  "skep.https.protocol": { "no-label": "grpc" },
  "skep.https.affinity": { "no-label": "cookie" },
  "skep.https.tls": { "no-label": "front" },
  "skep.https.www": { "no-label": "true" },
  "skep.https.certificate": { "no-label": "password" },
  "skep.https.password": { "no-label": "users" },
  "skep.https.allow": { "no-label": "192.0.2.0/24" },
  "skep.https.compress": { "no-label": "true" },
  "skep.https.log": { "no-label": "true" },
  "skep.priority": { operator: "5" },
  "skep.min-available": { operator: "0" },
  "skep.preemptible": { operator: "true" },
  "skep.replace-after": { operator: "1m" },
  "skep.backup.schedule": { operator: "0 3 * * *" },
  "skep.backup.time-zone": { operator: "UTC" },
  "skep.backup.command": { hook: "true" },
  "skep.backup.keep": { operator: "3" },
  "skep.backup.keep-daily": { operator: "3" },
  "skep.backup.keep-weekly": { operator: "3" },
  "skep.backup.keep-monthly": { operator: "3" },
  "skep.backup.stop": { operator: "true" },
  "skep.backup.timeout": { operator: "5m" },
  "skep.backup.pause": { operator: "true" },
  "skep.backup.pause-limit": { operator: "30s" },
  "skep.backup.check": { hook: "true" },
  "skep.stopped": { operator: "true" },
  "skep.stopped.timeout": { operator: "30s" },
  "skep.backup.none": { operator: "true" },
};
