import { assert } from "../../lib/assert.ts";
import { invalid, isSwarmError, type ErrorReason } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import type { Labels } from "../../contract/api/base-types.ts";
import type { Right } from "../../contract/routes/route.ts";
import { codec, make } from "../../proto/codec.ts";
import type {
  Annotations,
  Network,
  Service,
  ServiceSpec,
  Task,
  TaskSpec,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { matchesLabels, readFilters } from "../filters.ts";
import { param } from "../route.ts";
import { findConfig } from "../routes/configs.ts";
import { findSecret } from "../routes/secrets.ts";
import { findService, readSpec } from "../routes/services.ts";
import { findTask } from "../routes/tasks.ts";
import { withoutNewEmptySections } from "../../model/empty-sections.ts";
import { grantedAccounts, isEquivalent, runsTheSame } from "../../model/confinement.ts";
import { nodeNamesOf } from "./log-rules.ts";
import { privilegesIn, type RuleContext } from "./operator-rules.ts";
import { hasRole, type Person } from "./person.ts";
import { exceedsLabel, rightFor } from "./rights.ts";
import { extrasOf } from "../../model/containers.ts";
import { allOf } from "../../model/workload.ts";
import { noSuchObject } from "../../lib/errors.ts";
import { isShared, labelOf, ownerOf, withLabel } from "../../model/owner.ts";
import { serviceSpecs, usedBy, visible, withFreeNames } from "./reach.ts";
import { withOwner, type Owned } from "./ownership.ts";
import { NONE_NETWORK } from "../../contract/api/host-access.ts";
import { isPredefined, withCallersLabel } from "../routes/networks.ts";
import { readNetworkSpec } from "../translate/network.ts";
import { STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { boundVolumes } from "./volumes.ts";
import { forbidden } from "../request-error.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { hasSite, siteSecretNames, sitesOf } from "../../model/sites.ts";

/** Creates a refusal; `why` completes a sentence whose subject is the person. */
export type Refuse = (why: string, reason?: ErrorReason) => Error;

/**
 * Adds the label of `person` to the filters of a list. All labels must match, so the list can only get shorter.
 * Throws 400 on bad filters.
 */
export function narrowed(query: URLSearchParams, { label }: Person): URLSearchParams {
  const all = new URLSearchParams(query);
  const filters = readFilters(query) as Record<string, unknown>;
  const asked = filters["label"] ?? [];
  const labels = Array.isArray(asked) ? asked : Object.keys(asked);
  all.set("filters", JSON.stringify({ ...filters, label: [...labels, label] }));
  return all;
}

/** What needs an admin in a spec, apart from its tasks. */
function servicePrivileges(spec: ServiceSpec | null): readonly string[] {
  return privilegesIn("ServiceSpec", spec && { ...spec, task: null });
}

/** Checks the objects of one request. */
class ScopeCheck {
  readonly #person: Person;
  readonly #request: ApiRequest;
  readonly #refuse: Refuse;
  /** The task of the request, or one of its service, for the names of its volumes. */
  #subject: Task = make("Task");

  constructor(request: ApiRequest, refuse: Refuse) {
    this.#person = request.person;
    this.#request = request;
    this.#refuse = refuse;
  }

  async run({ about, brings }: Right): Promise<void> {
    const request = this.#request;
    switch (about) {
      case "service": {
        const service = this.#pin(await this.#checkService(param(request, "id")));
        if (brings === "command") return this.#checkCommand(service.spec?.task ?? null);
        if (brings === "previous") return this.#checkAbort(service);
        return brings && this.#checkSpec(service);
      }
      case "task": {
        const task = this.#pin(await this.#checkTask(param(request, "id")));
        return brings && this.#checkCommand(task.spec);
      }
      case "tasks": {
        const ids: string[] = [];
        for (const ref of (request.query.get("task") ?? "").split(","))
          ids.push((await this.#checkTask(ref)).id);
        return request.query.set("task", ids.join());
      }
      case "network":
        return this.#checkNetwork();
      case "secret":
      case "config": {
        const find = about === "secret" ? findSecret : findConfig;
        await this.#checkInPath(about, await find(request, param(request, "id")));
        break;
      }
      default:
        if (brings === "service") return this.#checkSpec(null);
        if (brings === "plan") return this.#checkPlan();
        if (brings === "network") return this.#checkNewNetwork();
    }
    if (brings === "labels" && !this.#person.team)
      this.#ownLabels(request.body.map("Labels"), "the object in your request");
  }

  /** Makes the handler act on `object`, even if its name refers to another one by then. */
  #pin<T extends { readonly id: string }>(object: T): T {
    this.#request.params = { ...this.#request.params, id: object.id };
    return object;
  }

  get #isRead(): boolean {
    return this.#request.verb.startsWith("GET ");
  }

  async #checkService(ref: string): Promise<Service> {
    const service = await findService(this.#request, ref);
    const stack = this.#person.team && labelOf(service.spec, STACK_LABEL);
    const refuse: Refuse = stack
      ? (why, reason) =>
          this.#refuse(`${why} (see "swarm invite NAME --project ${shellWord(stack)}")`, reason)
      : this.#refuse;
    this.#ownLabels(service.spec?.annotations?.labels ?? {}, "the service", refuse);
    this.#request.authorized?.add(service.id, this.#person.label);
    this.#subject = replicaOf(service, 1);
    return service;
  }

  async #checkPlan(): Promise<void> {
    const { query } = this.#request;
    const ref = query.get("id");
    const service = ref ? await this.#checkService(ref) : null;
    if (service) query.set("id", service.id);
    // The handler plans the spec in the body, so that is the one to check.
    for (const key of ["rollback", "restart"]) query.delete(key);
    await this.#checkSpec(service);
  }

  /**
   * Checks the object that the request's path names. A team's members may also read some objects that they do not own,
   * such as shared ones. A prefix of another owner's id is "not found", because it may be meant as a name.
   */
  async #checkInPath(kind: string, object: Owned): Promise<void> {
    const ref = param(this.#request, "id");
    const { id, spec } = this.#pin(object);
    if (this.#person.team && this.#isRead) {
      if ((await visible(this.#request, [object])).length > 0) return;
      if (ref !== id && ref.toLowerCase() !== spec?.annotations?.name.toLowerCase())
        throw noSuchObject(kind, ref);
    }
    this.#own(spec, `the ${kind}`);
  }

  async #network(ref: string): Promise<Network> {
    const { call, consistency, checkedNetworks } = this.#request;
    const wanted = { ref: checkedNetworks.get(ref) ?? ref, consistency };
    const { network } = await this.#request.control().getNetwork(wanted, call);
    assert(network, "a response to getNetwork has a network");
    checkedNetworks.set(ref, network.id);
    return network;
  }

  async #checkNetwork(): Promise<void> {
    if (this.#isRead && !this.#person.team) return;
    const network = await this.#network(param(this.#request, "id"));
    if (this.#isRead && isPredefined(network)) return void this.#pin(network);
    await this.#checkInPath("network", network);
    const { spec } = network;
    // A team may remove what an admin has added to its stack.
    if (spec && !this.#isRead && (spec.ingress || !this.#person.team))
      this.#checkPlain("remove", privilegesIn("NetworkSpec", spec));
  }

  #checkNewNetwork(): void {
    const { body } = this.#request;
    const spec = withCallersLabel(this.#request, readNetworkSpec(body));
    this.#checkPlain(
      "create",
      body.flag("ConfigOnly") ? ["--config-only"] : privilegesIn("NetworkSpec", spec),
    );
    if (!this.#person.team) this.#own(spec, "the object in your request");
  }

  #checkPlain(verb: string, privileges: readonly string[]): void {
    if (privileges.length > 0)
      throw this.#refuse(
        `may only ${verb} plain overlay networks, not one with ${privileges.join(", ")}`,
      );
  }

  #ownLabels(labels: Labels, what: string, refuse = this.#refuse): void {
    const { label, team } = this.#person;
    if (team && !matchesLabels(labels, [label]))
      throw refuse(`may not use ${what}, which does not belong to the team`, "other-owner");
    if (label !== "" && !matchesLabels(labels, [label]))
      throw this.#refuse(
        `may only use objects with the label ${label}, and ${what} does not have it`,
        "other-owner",
      );
  }

  #own(spec: { readonly annotations: Annotations | null } | null, what: string): void {
    this.#ownLabels(spec?.annotations?.labels ?? {}, what);
  }

  /** Checks access to a task by the current labels of its service. */
  async #checkTask(ref: string): Promise<Task> {
    const task = await findTask(this.#request, ref);
    this.#subject = task;
    if (this.#person.label !== "")
      this.#ownLabels(await this.#labelsOf(task), "the task's service");
    this.#request.authorized?.add(task.serviceId, this.#person.label);
    return task;
  }

  async checkExec(taskId: string): Promise<void> {
    await this.#checkCommand((await this.#checkTask(taskId)).spec);
  }

  /** A command in a task gets the task's privileges. */
  async #checkCommand(spec: TaskSpec | null): Promise<void> {
    const privileges = await this.#privilegesOf(spec);
    const isOthers = spec?.runtime === "process" && this.#request.body.text("User") !== "";
    if (isOthers) privileges.push("a process of another user");
    if (privileges.length > 0) throw this.#beyond(privileges);
  }

  async #labelsOf(task: Task): Promise<Labels> {
    if (task.serviceId === "") return {};
    return (await findService(this.#request, task.serviceId)).spec?.annotations?.labels ?? {};
  }

  async #privilegesOf(task: TaskSpec | null): Promise<string[]> {
    const names: string[] = [];
    for (const { target } of task?.networks ?? [])
      names.push((await this.#network(target)).spec?.annotations?.name ?? "");
    return [
      ...(names.includes("host") ? ["the node's own network"] : []),
      ...privilegesIn("TaskSpec", task, await this.#contextOf(task)),
      ...(await boundVolumes(this.#request, { ...this.#subject, spec: task })),
    ];
  }

  /** Reads only what the rules need for `task`. */
  async #contextOf(task: TaskSpec | null): Promise<RuleContext> {
    const { control, call, consistency } = this.#request;
    const { cluster } =
      task?.runtime === "process" ? await control().getCluster({ consistency }, call) : {};
    const hasLogOptions = [task, ...extrasOf(task)].some(
      (one) => Object.keys(one?.logDriver?.options ?? {}).length > 0,
    );
    const all = make("ListNodesRequest", { consistency });
    const { nodes = [] } = hasLogOptions ? await control().listNodes(all, call) : {};
    const team = this.#person.team ?? ownerOf({ annotations: this.#subject.serviceAnnotations });
    return {
      accounts: grantedAccounts(cluster?.spec?.processAccounts ?? [], team),
      nodeNames: nodeNamesOf(nodes),
    };
  }

  #beyond(privileges: readonly string[]): Error {
    const isAccount = privileges.some((one) => one.startsWith("the node's account"));
    const advice = isAccount
      ? " (use nobody or a number without an account, unless swarm update --process-accounts grants it)"
      : "";
    return this.#refuse(
      `may not have ${privileges.join(", ")}, because that gives control over the node${advice}`,
      "needs-admin",
    );
  }

  /** The spec that an update or a rollback results in. */
  #wanted(service: Service | null): ServiceSpec {
    const rollback = this.#request.query.get("rollback");
    if (rollback === "previous" && service?.previousSpec) return service.previousSpec;
    const revision = service?.revisions.find(({ number }) => String(number) === rollback);
    if (revision) return codec("ServiceSpec").decode(revision.spec);
    return readSpec(this.#request, service).spec;
  }

  /**
   * The service and every secret and config it uses must have the label. A service with host privileges may be scaled
   * and labelled, but its tasks may not be changed.
   */
  async #checkSpec(service: Service | null): Promise<void> {
    const spec = this.#wanted(service);
    const { query, body } = this.#request;
    if (!this.#person.team) this.#own(spec, "the object in your request");
    else if (body.has("Imported")) throw this.#refuse("may not import a service");
    if (this.#person.label !== "") await this.#checkReferences(spec, service?.spec ?? null);
    // Domain names for HTTPS are granted to teams. A service without a team would be treated as an admin's.
    const isNewSite = sitesOf(spec).some((site) => !hasSite(service?.spec ?? null, site));
    if (this.#person.label !== "" && !this.#person.team && isNewSite)
      throw this.#refuse("may not claim a name for HTTPS outside a team");
    if (service && (query.get("rollback") || "none") !== "none")
      await this.#checkReturn(service, spec);
    await this.#checkTasks(service, spec);
  }

  async #checkAbort(service: Service): Promise<void> {
    const { spec, previousSpec } = service;
    if (this.#person.team && previousSpec) {
      await this.#checkReferences(previousSpec, spec);
      await this.#checkReturn(service, previousSpec);
    }
    await this.#checkTasks(service, previousSpec);
  }

  /**
   * Checks a rollback to the spec `earlier`. Since that was current, another team may have taken its stack or aliases.
   */
  async #checkReturn({ spec }: Service, earlier: ServiceSpec): Promise<void> {
    await withOwner(this.#request, withLabel(earlier, TEAM_LABEL, ownerOf(spec)), spec);
    const [clash] = (await withFreeNames(this.#request, earlier, spec)).warnings;
    if (clash) throw this.#refuse(`may not roll back, because ${clash}`);
  }

  /** A team may also use what is shared, and keep what an admin has given to the service. */
  async #checkReferences(spec: ServiceSpec, stored: ServiceSpec | null): Promise<void> {
    const { team } = this.#person;
    const kept = new Set(usedBy(stored));
    const check = (object: Owned, what: string): void => {
      if (!team || !(kept.has(object.id) || isShared(object.spec))) this.#own(object.spec, what);
    };
    for (const { secretId, secretName } of allOf(spec.task, "secrets"))
      check(await findSecret(this.#request, secretId), `the secret ${secretName}`);
    // The service may keep the secrets that an admin has set for its HTTPS sites (password, certificate). They stay out
    // of `kept`, or the tasks could mount and read them.
    const given = team ? siteSecretNames(stored) : [];
    for (const name of siteSecretNames(spec).filter((one) => !given.includes(one))) {
      const secret = await findSecret(this.#request, name).catch((error: unknown) => {
        throw isSwarmError(error, "not-found")
          ? invalid(
              `there is no such secret: ${name}. Next: swarm secret create ${shellWord(name)} FILE`,
            )
          : error;
      });
      check(secret, `the secret ${name}`);
    }
    for (const { configId, configName } of allOf(spec.task, "configs"))
      check(await findConfig(this.#request, configId), `the config ${configName}`);
    if (!team) return;
    for (const { target } of spec.task?.networks ?? []) {
      const network = await this.#network(target);
      const isNone = isPredefined(network) && network.spec?.annotations?.name === NONE_NETWORK;
      if (!isNone) check(network, `the network ${target}`);
    }
    const needed = new Set(stored?.dependsOn.map(({ serviceName }) => serviceName));
    const names = spec.dependsOn
      .map(({ serviceName }) => serviceName)
      .filter((name) => !needed.has(name));
    for (const other of names.length > 0 ? await serviceSpecs(this.#request, { names }) : [])
      this.#own(other, `the service ${other.annotations?.name}`);
  }

  /** Checks that the tasks of `spec`, and their commands, have no more privileges than those of `service` now. */
  async #checkTasks(service: Service | null, spec: ServiceSpec | null): Promise<void> {
    const before = service?.spec ?? null;
    // Outside the tasks, what an admin has set may stay. Only additions are refused.
    const known = servicePrivileges(before);
    const added = servicePrivileges(spec).find((one) => !known.includes(one));
    if (added) throw this.#refuse(`may not name ${added}`, "needs-admin");
    const wanted = spec && withoutNewEmptySections(spec, before);
    // If the tasks stay as they are and get no new command, no other code runs with their privileges.
    if (runsTheSame(wanted, before)) return;
    const had = before?.task ?? null;
    const task = wanted?.task ?? null;
    const isSameTask = isEquivalent(had, task);
    // Otherwise the result must need no admin at all. A privilege that the service has already counts too, because the
    // operator's image or command would run with it.
    const privileges = await this.#privilegesOf(task);
    if (privileges.length > 0) throw this.#beyond(privileges);
    // Nor may an operator take privileges away: only an admin could give them back.
    const lost = isSameTask ? [] : await this.#privilegesOf(had);
    if (lost.length > 0)
      throw this.#refuse(
        `may not change the tasks of a service that has ${lost.join(", ")}`,
        "needs-admin",
      );
  }
}

/**
 * Checks whether the caller, who has the required role, may use the objects of the request.
 * @throws the error made by `refuse`, or an error from looking up the objects
 */
export async function checkScope(request: ApiRequest, right: Right, refuse: Refuse): Promise<void> {
  assert(request.person.role !== "admin", "admins have no restrictions");
  await new ScopeCheck(request, refuse).run(right);
}

function refuserOf({ person }: ApiRequest): Refuse {
  return (why, reason) => forbidden(`${person.name} ${why}: ask an admin`, reason && { reason });
}

/** Throws 403 unless the person may send `part`, which is one of several that a request consists of. */
export async function checkPart(part: ApiRequest, right: Right): Promise<void> {
  const { person } = part;
  const needed = rightFor(person, right);
  if (!hasRole(person, needed.role) || exceedsLabel(person, needed.about))
    throw refuserOf(part)("may not make all changes of this request");
  if (person.role !== "admin") await checkScope(part, needed, refuserOf(part));
}

/** Throws 403 unless the person may run a command in each of these tasks. */
export async function checkExecs(request: ApiRequest, taskIds: readonly string[]): Promise<void> {
  const check = new ScopeCheck(request, refuserOf(request));
  for (const id of taskIds) await check.checkExec(id);
}
