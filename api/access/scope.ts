import { assert } from "../../lib/assert.ts";
import type { Right } from "../../lib/routes/route.ts";
import { codec } from "../../proto/codec.ts";
import type { Annotations, Service, ServiceSpec, Task, TaskSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { matchesLabels, readFilters } from "../filters.ts";
import { param } from "../route.ts";
import { findService, readSpec } from "../routes/services.ts";
import { findTask } from "../routes/tasks.ts";
import { withoutNewEmptySections } from "../../model/empty-sections.ts";
import { isEquivalent, hostPrivileges } from "./host-privileges.ts";
import type { Person } from "./person.ts";
import { workloadOf } from "../../model/workload.ts";

type Labels = Readonly<Record<string, string>>;

/** Creates a refusal; `why` completes a sentence whose subject is the person. */
export type Refuse = (why: string) => Error;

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

/** The URLs that managers read for a service. */
function metricUrls(spec: ServiceSpec | null): readonly string[] {
  const metrics = [spec?.release?.gateMetric, spec?.autoscale?.metric];
  return metrics.flatMap((metric) => metric?.url || []);
}

/** The commands that managers run in the tasks of a service. */
function commandsOf(spec: ServiceSpec | null): readonly string[] {
  return [spec?.release?.gateCommand ?? "", spec?.volumeBackup?.command ?? ""];
}

/** Checks the objects of one request. */
class ScopeCheck {
  readonly #person: Person;
  readonly #request: ApiRequest;
  readonly #refuse: Refuse;

  constructor(person: Person, request: ApiRequest, refuse: Refuse) {
    this.#person = person;
    this.#request = request;
    this.#refuse = refuse;
  }

  async run({ about, brings }: Right): Promise<void> {
    const request = this.#request;
    switch (about) {
      case "service": {
        const service = await findService(request, param(request, "id"));
        this.#own(service.spec, "the service");
        if (brings === "command") return this.#checkCommand(service.spec?.task ?? null);
        if (brings === "previous") return this.#checkTasks(service, service.previousSpec);
        return brings && this.#checkSpec(service);
      }
      case "task": {
        const task = await this.#checkTask(param(request, "id"));
        return brings && this.#checkCommand(task.spec);
      }
      case "tasks":
        for (const ref of (request.query.get("task") ?? "").split(",")) await this.#checkTask(ref);
        return;
      case "secret":
      case "config":
        this.#own(await this.#blob(about, param(request, "id")), `the ${about}`);
        break;
      default:
        if (brings === "service") return this.#checkSpec(null);
    }
    if (brings === "labels")
      this.#ownLabels(request.body.map("Labels"), "the object in your request");
  }

  #ownLabels(labels: Labels, what: string): void {
    const { label } = this.#person;
    if (label !== "" && !matchesLabels(labels, [label]))
      throw this.#refuse(
        `may only use objects with the label ${label}, and ${what} does not have it`,
      );
  }

  #own(spec: { readonly annotations: Annotations | null } | null, what: string): void {
    this.#ownLabels(spec?.annotations?.labels ?? {}, what);
  }

  async #blob(kind: "secret" | "config", ref: string) {
    const { call, consistency } = this.#request;
    const control = this.#request.control();
    if (kind === "secret")
      return (await control.getSecret({ ref, consistency }, call)).secret?.spec ?? null;
    return (await control.getConfig({ ref, consistency }, call)).config?.spec ?? null;
  }

  /** The current labels of the task's service decide. */
  async #checkTask(ref: string): Promise<Task> {
    const task = await findTask(this.#request, ref);
    if (this.#person.label !== "")
      this.#ownLabels(await this.#labelsOf(task), "the task's service");
    return task;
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
    const { call, consistency } = this.#request;
    const names: string[] = [];
    for (const { target: ref } of task?.networks ?? []) {
      const { network } = await this.#request.control().getNetwork({ ref, consistency }, call);
      names.push(network?.spec?.annotations?.name ?? "");
    }
    return [...hostPrivileges(task, names)];
  }

  #beyond(privileges: readonly string[]): Error {
    return this.#refuse(
      `may not have ${privileges.join(", ")}, because that gives control over the node`,
    );
  }

  /** The spec that an update or a rollback results in. */
  #wanted(service: Service | null): ServiceSpec {
    const rollback = this.#request.query.get("rollback") ?? "";
    if (!service || rollback === "" || rollback === "none")
      return readSpec(this.#request, service).spec;
    if (rollback === "previous")
      return service.previousSpec ?? readSpec(this.#request, service).spec;
    const revision = service.revisions.find(({ number }) => String(number) === rollback);
    return revision
      ? codec("ServiceSpec").decode(revision.spec)
      : readSpec(this.#request, service).spec;
  }

  /**
   * The service and every secret and config it uses must have the label. A service with host privileges may be scaled
   * and labelled, but its tasks may not be changed.
   */
  async #checkSpec(service: Service | null): Promise<void> {
    const spec = this.#wanted(service);
    this.#own(spec, "the object in your request");
    const { task } = spec;
    const workload = workloadOf(task);
    if (this.#person.label !== "" && workload) {
      const { secrets, configs } = workload;
      for (const { secretId, secretName } of secrets)
        this.#own(await this.#blob("secret", secretId), `the secret ${secretName}`);
      for (const { configId, configName } of configs)
        this.#own(await this.#blob("config", configId), `the config ${configName}`);
    }
    await this.#checkTasks(service, spec);
  }

  /** Checks that the tasks of `spec`, and their commands, have no more privileges than those of `service` now. */
  async #checkTasks(service: Service | null, spec: ServiceSpec | null): Promise<void> {
    const known = metricUrls(service?.spec ?? null);
    if (metricUrls(spec).some((url) => !known.includes(url)))
      throw this.#refuse(
        "may not name a metric: the managers would read it from their own network",
      );
    const before = commandsOf(service?.spec ?? null);
    const isSameCommand = commandsOf(spec).every((one, at) => one === "" || one === before[at]);
    const had = service?.spec?.task ?? null;
    const task = spec && withoutNewEmptySections(spec, service?.spec ?? null).task;
    const isSameTask = isEquivalent(had, task);
    if (isSameCommand && isSameTask) return;
    const privileges = await this.#privilegesOf(task);
    if (privileges.length > 0) throw this.#beyond(privileges);
    const lost = isSameTask ? [] : await this.#privilegesOf(had);
    if (lost.length > 0)
      throw this.#refuse(`may not change the tasks of a service that has ${lost.join(", ")}`);
  }
}

/**
 * Checks whether `person`, who has the required role, may use the objects of the request.
 * @throws the error made by `refuse`, or an error from looking up the objects
 */
export async function checkScope(
  person: Person,
  right: Right,
  request: ApiRequest,
  refuse: Refuse,
): Promise<void> {
  assert(person.role !== "admin", "admins have no restrictions");
  await new ScopeCheck(person, request, refuse).run(right);
}
