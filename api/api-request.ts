import type { IncomingHttpHeaders } from "node:http";
import { CLIENT_HEADER } from "../contract/api/extensions.ts";
import { localUserName } from "../contract/local-user.ts";
import type { Call, Caller } from "../proto/call.ts";
import {
  ReadConsistency,
  type ControlApi,
  type LogsApi,
  type ReachApi,
} from "../proto/generated.ts";
import type { AuthorizedServices } from "./access/authorized-services.ts";
import type { Person } from "./access/person.ts";
import { refuseHidden } from "./access/refuse-hidden.ts";
import type { ApiVersion } from "./api-version.ts";
import type { EventLog } from "./event-log.ts";
import type { Examinations } from "./health/examination.ts";
import { readFilters } from "./filters.ts";
import { JsonObject } from "./json-object.ts";
import type { JsonTexts } from "./json-texts.ts";
import type { ApiModules } from "./modules.ts";
import { notManager } from "./not-manager.ts";
import { badRequest } from "./request-error.ts";
import type { Planner } from "./stacks/planner-threads.ts";

/** The parts of a request that come from the client. */
export interface Received {
  /** Undefined when the path has no version. Such a client gets the fields of all versions. */
  readonly version: ApiVersion | undefined;
  /** Path parameters, by name. */
  readonly params: Readonly<Record<string, string | undefined>>;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  /** An empty object if the request has no body. */
  readonly body: JsonObject;
  /** Method and path, for the record of changes. */
  readonly verb: string;
  readonly person: Person;
  /** Absent for a request that swarmd makes by itself. */
  readonly authorized?: AuthorizedServices | undefined;
}

/** What all requests of a server share. */
export interface Shared {
  readonly events: EventLog;
  readonly planner: Planner;
  readonly examiner: Examinations;
  readonly texts: JsonTexts;
}

/** Maximum recorded length of {@link Received.verb}, characters. */
const VERB_CHARS_MAX = 256;

/** The caller of all requests: whoever can use the API controls this node. */
export function localCaller({ node }: ApiModules): Caller {
  const { nodeId, clusterId } = node.localState();
  return { nodeId, role: "manager", clusterId, addr: "" };
}

export class ApiRequest {
  readonly version: Received["version"];
  /** The check of rights replaces a name by the id of the object that it has checked. */
  params: Received["params"];
  /** The ids of the networks that were checked, by the references in the body. */
  readonly checkedNetworks = new Map<string, string>();
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  readonly body: JsonObject;
  readonly modules: ApiModules;
  readonly events: EventLog;
  readonly planner: Planner;
  readonly examiner: Examinations;
  readonly texts: JsonTexts;
  readonly verb: string;
  readonly person: Person;
  readonly authorized: Received["authorized"];
  readonly #signal: AbortSignal;
  #call: Call | undefined;

  /**
   * `signal` aborts when the client disconnects, the time limit expires or the server closes. Throws 400 for a body
   * that contains the placeholder of a redacted value.
   */
  constructor(
    received: Received,
    modules: ApiModules,
    { events, planner, examiner, texts }: Shared,
    signal: AbortSignal,
  ) {
    refuseHidden(received.body);
    this.version = received.version;
    this.params = received.params;
    this.query = received.query;
    this.headers = received.headers;
    this.body = received.body;
    this.modules = modules;
    this.events = events;
    this.planner = planner;
    this.examiner = examiner;
    this.texts = texts;
    this.#signal = signal;
    this.verb = received.verb.slice(0, VERB_CHARS_MAX);
    this.person = received.person;
    this.authorized = received.authorized;
  }

  /**
   * A request for just one of this request's writes, so that the checks of that write's own route can run on it. It has
   * no query or body unless `fields` do.
   */
  part(id: string, fields: Partial<Received> = {}, modules = this.modules): ApiRequest {
    const { version, headers, verb, person, authorized } = this;
    const own = { params: { id }, query: new URLSearchParams(), body: new JsonObject({}) };
    const received = { version, headers, verb, person, authorized, ...own, ...fields };
    return new ApiRequest(received, modules, this, this.#signal);
  }

  get call(): Call {
    if (this.#call) return this.#call;
    const { role, team } = this.person;
    const who = {
      person: this.client,
      verb: this.verb,
      ...(role !== "admin" && { rank: role, team }),
    };
    this.#call = { signal: this.#signal, caller: { ...localCaller(this.modules), ...who } };
    return this.#call;
  }

  /**
   * The person's name in the record of changes and the audit log. Users of the node's socket state their own name,
   * which is recorded in a form that marks it as unverified.
   */
  get client(): string {
    const said = this.headers[CLIENT_HEADER.toLowerCase()];
    return this.person.isLocal && typeof said === "string" ? localUserName(said) : this.person.name;
  }

  /** Makes the work that the request causes part of the trace that `traceparent` names. */
  continueTrace(traceparent: string): void {
    const { signal, caller } = this.call;
    this.#call = { signal, caller: { ...caller, traceparent } };
  }

  /**
   * The consistency of reads: recent, unless `?consistency=` is `local` or `linearizable`. Throws 400. See
   * docs/decisions/0011.
   */
  get consistency(): ReadConsistency {
    const text = this.query.get("consistency") ?? "";
    if (text === "local") return ReadConsistency.LOCAL;
    if (text === "linearizable") return ReadConsistency.LINEARIZABLE;
    if (text === "" || text === "recent") return ReadConsistency.RECENT;
    throw badRequest(`invalid consistency "${text}": use local, recent or linearizable`);
  }

  /** Throws 503 with Docker's text when this node is not a manager. It is bound, so handlers can destructure it. */
  readonly control = (): ControlApi => {
    readFilters(this.query);
    return this.modules.control() ?? this.#notManager();
  };

  /** Throws 503 like {@link control}. */
  taskAccess(): ReachApi {
    return this.modules.taskAccess() ?? this.#notManager();
  }

  /** Throws 503 like {@link control}. */
  logs(): LogsApi {
    return this.modules.logs() ?? this.#notManager();
  }

  #notManager(): never {
    throw notManager(this.modules.node.localState());
  }
}
