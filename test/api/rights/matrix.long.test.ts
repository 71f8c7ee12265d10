/** Tries every row of the route table and the option table with every role. trials.ts has the expectations. */
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { actingPerson } from "../../../api/access/acting.ts";
import { apiAs } from "../../../node/own-api.ts";
import { hasRole, type Person } from "../../../api/access/person.ts";
import { send, type Api, type Call } from "../../../client/api.ts";
import { linked } from "../../../lib/abort.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { SERVICE_OPTIONS } from "../../../contract/options/table.ts";
import { splitKey } from "../../../contract/routes/route.ts";
import { ROUTES, type RouteKey } from "../../../contract/routes/table.ts";
import { versionOf } from "../../../manager/store/table.ts";
import { untilStored } from "../../../manager/node-work/until-stored.ts";
import { openTeamCluster, type TeamCluster } from "../team-cluster.ts";
import {
  OPTION_TRIALS,
  ROUTE_TRIALS,
  serviceOf,
  type Kind,
  type Target,
  type Trial,
} from "./trials.ts";
import { serverCertificate } from "../../fakes/certificates.ts";

const OWNERS = ["red", "blue", "nobody"] as const;
const PEOPLE: readonly Person[] = [
  ...(["viewer", "operator"] as const).flatMap((role) => [
    actingPerson(`team-${role}`, [{ role, team: "red" }], "")!,
    { name: `label-${role}`, role, label: "dept=red" },
    { name: role, role, label: "" },
  ]),
  { name: "admin", role: "admin", label: "" },
];

function reaches({ label, team }: Person, owner: string, trial?: Trial): boolean {
  return owner === "red" || label === "" || (!team && trial?.ignoresLabel === true);
}

function mayCall(person: Person, trial: Trial | undefined): boolean {
  if (trial?.needsTeam && !person.team) return person.role === "admin";
  if (!hasRole(person, trial?.role ?? "admin")) return false;
  return (
    person.label === "" || !trial?.limited || (trial.limited === "teams" && Boolean(person.team))
  );
}

/** The response, or the error's code and message. The rig has no engine and no agents, so some allowed requests fail later. */
async function attempt(api: Api, key: RouteKey, ref: string, input?: object): Promise<string> {
  const { method, path } = splitKey(key);
  const call = { method, path: path.replace(/:\w+/, ref), ...input } as Call;
  const { traits } = ROUTES[key];
  try {
    if (traits.includes("upgrades")) (await api.upgrade({ body: {}, ...call })).destroy();
    else if (traits.includes("streams") && !ROUTE_TRIALS[key]?.lists)
      (await api.stream(call)).destroy();
    else return `ok: ${await text(await api.stream(call))}`;
    return "ok:";
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return `${error.code}: ${error.message}`;
  }
}

/** The labels that an option needs, and those that they need in turn. */
function neededBy(label: string): Record<string, string | undefined> {
  const { needs } = SERVICE_OPTIONS[label]!;
  if (!needs) return {};
  const trial = OPTION_TRIALS[needs];
  return { [needs]: trial?.operator ?? trial?.["no-label"], ...neededBy(needs) };
}

/** A valid service with the option. */
function specWith(name: string, label: string, value: string, SecretID = "") {
  const { field } = SERVICE_OPTIONS[label]!;
  const option = { [label.replace("PORT/PROTOCOL", "8080/tcp")]: value };
  const sidecar = {
    Name: "log",
    Labels: option,
    TaskTemplate: {
      ContainerSpec: { Image: "log" },
      Resources: { Reservations: { NanoCPUs: 1e8 } },
    },
  };
  const labels = {
    ...(label.startsWith("skep.sidecar.")
      ? { "skep.sidecars": JSON.stringify([sidecar]) }
      : option),
    ...neededBy(label),
    ...(field?.startsWith("task.process.") && { "skep.runtime": "process" }),
  };
  const ContainerSpec = {
    Image: "process",
    Args: ["true"],
    User: "nobody",
    ...(/secret-env|writable-secrets|certificate/.test(label) && {
      Secrets: [{ SecretID, SecretName: "of-red", File: { Name: "password" } }],
    }),
    ...(label.startsWith("skep.backup") && {
      Mounts: [{ Type: "volume", Source: "red_data", Target: "/data" }],
    }),
    ...(label === "skep.read-only-directories" && { Mounts: [{ Type: "tmpfs", Target: "/c" }] }),
    ...(label === "skep.data" && { Mounts: [{ Type: "bind", Source: "/srv", Target: "/data" }] }),
  };
  return {
    ...serviceOf(name, labels, { ContainerSpec, Resources: { Reservations: { NanoCPUs: 1e8 } } }),
    ...(field?.startsWith("schedule.") && { Mode: { ReplicatedJob: {} } }),
    ...(/publish|network/.test(label) && {
      EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
    }),
  };
}

describe("every role", () => {
  const life = linked(new AbortController().signal);
  const callers = new Map<Person, Api>();
  let swarm: TeamCluster;
  let serial = 0;
  /** For the site in the trials of options. */
  let certificate = "";

  /** The object `of-OWNER`. It is created again after it was removed. */
  async function objectOf(kind: Kind, owner: string): Promise<Target> {
    const { store } = swarm.cluster;
    const name = `of-${owner}`;
    if (kind === "task") {
      await objectOf("service", owner);
      const { id } = store.view.service.resolve(name);
      const task = await untilStored(
        store,
        (view) => [...view.task.by("service", id)].at(-1),
        life.signal,
      );
      return { ref: task.id, name, version: 0 };
    }
    if (store.view[kind].named(name).size === 0) {
      const Labels = { dept: owner, "skep.team": owner === "nobody" ? "" : owner };
      const body = {
        Name: name,
        Labels,
        ...{
          service: { TaskTemplate: { ContainerSpec: { Image: name } } },
          network: { Driver: "overlay" },
          secret: { Data: btoa(certificate) },
          config: { Data: "eA==" },
        }[kind],
      };
      await swarm.admin.request({ method: "POST", path: `/${kind}s/create`, body });
    }
    return { ref: name, name, version: versionOf(store.view[kind].resolve(name)) };
  }

  async function tryRoute(key: RouteKey, owner: string, person: Person, api: Api): Promise<void> {
    const trial = ROUTE_TRIALS[key];
    const target = trial?.on
      ? await objectOf(trial.on, owner)
      : { ref: "absent", name: `new-${++serial}`, version: 0 };
    // An update of a foreign object gets an outdated version, so that it does not change the label.
    const input = trial?.input?.(owner === "red" ? target : { ...target, version: 1 });
    const result = await attempt(api, key, target.ref, input);
    const isAllowed = mayCall(person, trial) && reaches(person, owner, trial);
    const what = `${person.name}, object of ${owner}: ${result}`;
    assert.equal(!result.startsWith("denied"), isAllowed, what);
    if (trial?.on) assert.doesNotMatch(result, /^not-found/, what);
    for (const other of isAllowed && trial?.lists ? OWNERS : [])
      assert.equal(
        result.includes(`of-${other}`),
        reaches(person, other, trial),
        `${other} for ${what}`,
      );
  }

  before(async () => {
    swarm = await openTeamCluster();
    const { chain, key } = await serverCertificate("a.test");
    certificate = chain + key;
    await send(swarm.admin, "POST /secrets/create", {
      body: { Name: "users", Labels: { dept: "red", "skep.team": "red" }, Data: btoa("a:b") },
    });
    await send(swarm.admin, "POST /skep/v1/proxy", {
      body: { Image: "caddy:2", TrustedProxies: ["192.0.2.1"] },
    });
    for (const name of ["red", "blue"])
      await send(swarm.admin, "POST /skep/v1/teams/:name/domains", {
        name,
        body: { Add: ["*.test"] },
      });
    // A team's members get a token. The others need none over a connection within the process.
    for (const person of PEOPLE) {
      const { name, role, label, team } = person;
      callers.set(
        person,
        team
          ? await swarm.as(role, team)
          : await apiAs(swarm.cluster.server, { name, role, label }, life.signal),
      );
    }
  });
  beforeEach(async () => {
    for (const owner of OWNERS)
      for (const kind of ["network", "secret", "config", "task"] as const)
        await objectOf(kind, owner);
  });
  after(async () => {
    life.abort();
    await swarm.close();
  });

  for (const label of Object.keys(SERVICE_OPTIONS))
    it(`is checked for the option ${label}`, async () => {
      const trials = Object.entries(OPTION_TRIALS[label] ?? {});
      assert(trials.length > 0, `add ${label} to OPTION_TRIALS in trials.ts`);
      const { ref: secret } = await objectOf("secret", "red");
      const secretId = swarm.cluster.store.view.secret.resolve(secret).id;
      for (const [setter, value] of trials)
        for (const [person, api] of callers) {
          const maySet =
            hasRole(person, setter === "admin" ? "admin" : "operator") &&
            !(setter === "no-team" && person.team) &&
            !(setter === "no-label" && person.label !== "" && !person.team);
          const body = specWith("new", label, value, secretId);
          // What is allowed is only validated, so that it has no effect.
          const key = maySet ? "POST /skep/v1/services/plan" : "POST /services/create";
          const result = await attempt(api, key, "", { query: { check: true }, body });
          assert.match(result, maySet ? /^ok/ : /^denied/, `${person.name}: ${result}`);
          if (person.role !== "operator") continue;
          for (const owner of OWNERS.filter(
            (one) => !reaches(person, one) || (one === "red" && !maySet),
          )) {
            const { ref, version } = await objectOf("service", owner);
            const input = { query: { version }, body: { ...body, Name: ref } };
            assert.match(await attempt(api, "POST /services/:id/update", ref, input), /^denied/);
          }
        }
    });

  for (const [label, { hook }] of Object.entries(OPTION_TRIALS).filter(([, trial]) => trial.hook))
    it(`below admin is refused ${label} on a privileged service`, async () => {
      const id = `hook-${++serial}`;
      const privileged = (command: string) => {
        const spec = specWith(id, label, command);
        return {
          ...spec,
          Labels: { ...spec.Labels, "skep.privileged": "true", "skep.team": "red" },
        };
      };
      await send(swarm.admin, "POST /services/create", { body: privileged("") });
      for (const [{ role }, api] of [...callers].filter(([person]) => person.role !== "viewer")) {
        const update = (body: object) =>
          attempt(api, "POST /services/:id/update", id, { query: { version: 1 }, body });
        assert.match(await update(privileged("")), /^out-of-sequence/);
        assert.match(
          await update(privileged(hook!)),
          role === "admin" ? /^out-of-sequence/ : /^denied.*privileged/,
        );
      }
    });

  // Leaving ends the swarm.
  const last = "POST /swarm/leave";
  for (const key of [...Object.keys(ROUTES).filter((one) => one !== last), last] as RouteKey[])
    it(`is checked for ${key}`, async () => {
      const trial = ROUTE_TRIALS[key];
      assert(
        trial ?? ROUTES[key].right.role === "admin",
        `add ${key} to ROUTE_TRIALS in trials.ts`,
      );
      for (const owner of trial?.on ? OWNERS : ["red"])
        for (const [person, api] of callers) await tryRoute(key, owner, person, api);
    });
});
