import { X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { Duplex, Writable } from "node:stream";
import { TLSSocket } from "node:tls";
import { every } from "../../lib/clock.ts";
import { TEAM_HEADER } from "../../contract/api/extensions.ts";
import { teamIn } from "../../contract/login-certificate.ts";
import type { Right } from "../../contract/routes/route.ts";
import type { Call } from "../../proto/call.ts";
import {
  ReadConsistency,
  TokenPurpose,
  type ControlApi,
  type RoleGrant,
} from "../../proto/generated.ts";
import { type ApiRequest, localCaller } from "../api-request.ts";
import type { ApiModules } from "../modules.ts";
import { notManager } from "../not-manager.ts";
import { forbidden, RequestError } from "../request-error.ts";
import { LOOK_AGAIN_MS, type AccessFile } from "./access-file.ts";
import type { Credentials } from "./access-list.ts";
import { actingPerson, NO_TEAM } from "./acting.ts";
import type { AuthorizedServices } from "./authorized-services.ts";
import { hasRightsOf, hasRole, LOCAL, type NodeLogin, type Person } from "./person.ts";
import { checkScope } from "./scope.ts";
import { digestOf, findHolder, TOKEN_PREFIX } from "./tokens.ts";
import { exceedsLabel, rightFor } from "./rights.ts";
import { type ErrorReason } from "../../lib/errors.ts";

const ADMINS_NAMED = 3;

const listOf = (value: string | readonly string[] | undefined): readonly string[] =>
  value === undefined ? [] : [value].flat();

/** Removes the token from a request, so that it is not passed on, and returns it. */
function takeToken(request: IncomingMessage): string | undefined {
  const { headers, rawHeaders } = request;
  const [, token] = /^Bearer +(\S+) *$/i.exec(headers.authorization ?? "") ?? [];
  if (token === undefined) return undefined;
  delete headers.authorization;
  for (let at = rawHeaders.length - 2; at >= 0; at -= 2)
    if (rawHeaders[at]?.toLowerCase() === "authorization") rawHeaders.splice(at, 2);
  return token;
}

/** The subject of the client's certificate; only one signed by the listener's CA counts. */
function certificateOf(socket: TLSSocket): Credentials["certificate"] {
  // A resumed session without a client certificate is authorized as well, but has no subject.
  const { subject } = socket.getPeerCertificate();
  if (!socket.authorized || !subject) return undefined;
  // Node.js returns a list if an attribute occurs several times.
  const names = subject as unknown as Readonly<Record<string, string | readonly string[]>>;
  return { cn: listOf(names["CN"])[0] ?? "", ous: listOf(names["OU"]) };
}

/** The key and team of a certificate that `swarm login` has made. TLS has proved that the client has that key. */
function loginKeyOf(
  socket: TLSSocket,
): { readonly digest: string; readonly team: string } | undefined {
  const { raw } = socket.getPeerCertificate();
  const certificate = raw && new X509Certificate(raw);
  const team = certificate && teamIn(certificate);
  if (team === undefined) return undefined;
  return {
    digest: digestOf("key", certificate.publicKey.export({ type: "spki", format: "der" })),
    team,
  };
}

/**
 * The kinds of routes that accept more tokens than others: a login takes an invitation, and a logout takes the token of
 * somebody who has no role.
 */
type Step = "login" | "logout";

/** Without an access file, a certificate of the listener's CA is an admin's. */
function unlisted(certificate: Credentials["certificate"]): Person {
  const nodeLogin = { certificate, isUnlisted: true };
  return { name: certificate?.cn || LOCAL.name, role: "admin", label: "", nodeLogin };
}

/** Returns the holder of some credentials with their current rights, acting for `team`. Throws 401 or 403. */
type Identify = (team: string) => Promise<Person>;

export class Authorizer {
  readonly #file: AccessFile | undefined;
  readonly #modules: ApiModules;
  /** Credentials are kept out of {@link Person}, so that tokens stay here. */
  readonly #identities = new WeakMap<Person, Identify>();
  readonly #deputies = new WeakMap<Duplex, Person>();
  readonly #managed = new WeakSet<Duplex>();

  /** Without a file, every client with a certificate of `--tlscacert` may do everything. */
  constructor(file: AccessFile | undefined, modules: ApiModules) {
    this.#file = file;
    this.#modules = modules;
  }

  /** Throws 401 without valid credentials, and 403 for those without a role. */
  personOf(request: IncomingMessage, step?: Step): Promise<Person> {
    const deputy = this.#deputies.get(request.socket);
    const team = request.headers[TEAM_HEADER.toLowerCase()]?.toString() ?? deputy?.team ?? "";
    if (!deputy) return this.#person(this.#identityOf(request, step), team);
    return this.#person(this.#identities.get(deputy) ?? this.#fixed(deputy), team);
  }

  /** Like {@link personOf}, for a token of the store or of the access file. */
  personWith(token: string, team = ""): Promise<Person> {
    return this.#person((asked) => this.#holderOf({ token }, asked), team);
  }

  /**
   * Like {@link personOf}, for a session of the dashboard. `login` is set if the session was opened with credentials
   * that only this node knows; the role then comes from those, not from the store.
   */
  personInSession(digest: string, login: NodeLogin | undefined): Promise<Person> {
    if (!login) return this.#person((team) => this.#stored(digest, team), "");
    return this.#person(async (team) => {
      const { token } = await findHolder(this.#control(), digest, this.#call());
      if (!token) throw new RequestError(401, "the session has ended: log in again");
      const person = login.isLocal ? LOCAL : await this.#knownAs(login);
      if (!person)
        throw forbidden(`${token.spec?.user} has no role here: ${await this.#askAdmin()}`, {
          reason: "no-role",
        });
      return { ...(await this.#fixed(person)(team)), accessToken: token };
    }, "");
  }

  async #knownAs(login: NodeLogin): Promise<Person | undefined> {
    if (this.#file) return (await this.#file.list()).find(login);
    return login.isUnlisted ? unlisted(login.certificate) : undefined;
  }

  /**
   * Marks a connection to the access port: the TLS port that every manager opens after `swarm access open`. A client
   * certificate gives no role there, whichever CA has signed it.
   */
  manage(connection: Duplex): void {
    this.#managed.add(connection);
  }

  /**
   * Makes requests on `connection` act as `person`, as returned by {@link personOf}. Each request gets the role that
   * the person's credentials have at that time.
   */
  deputize(connection: Duplex, person: Person): void {
    this.#deputies.set(connection, person);
  }

  /**
   * Authorises an open request again each second. Destroys its `answer`, such as a stream of logs or a terminal, once
   * `person` has lost rights or one of the services in `authorized`, or if that cannot be ruled out.
   */
  guard(person: Person, authorized: AuthorizedServices, answer: Writable): void {
    const identify = this.#identities.get(person);
    if (!identify || (person.isLocal && !person.accessToken) || answer.destroyed) return;
    const isAllowed = async (): Promise<boolean> =>
      hasRightsOf(await identify(person.team ?? ""), person) &&
      !(await authorized.isAnyLost(() => this.#control(), this.#call()));
    const look = async (): Promise<void> => {
      if (!(await isAllowed().catch(() => false))) answer.destroy();
    };
    const cancel = every(this.#modules.clock, LOOK_AGAIN_MS, () => void look());
    answer.once("close", cancel);
  }

  async #person(identify: Identify, team: string): Promise<Person> {
    const person = { ...(await identify(team)) };
    this.#identities.set(person, identify);
    return person;
  }

  #identityOf(request: IncomingMessage, step?: Step): Identify {
    const { socket } = request;
    // Without TLS, the API listens only on unix sockets and loopback addresses. Whoever reaches those is an admin.
    if (!(socket instanceof TLSSocket)) return this.#fixed(LOCAL);
    const token = takeToken(request);
    // Only the routes for login and logout have a step, and only a login accepts an invitation.
    if (step && token?.startsWith(TOKEN_PREFIX))
      return (team) => this.#stored(digestOf("token", token), team, step);
    // The access port lets anybody connect, so it must never get past this block. A certificate counts there only if
    // the store has its key, and a token takes precedence over it.
    if (this.#managed.has(socket)) {
      const key = token === undefined && loginKeyOf(socket);
      if (key) return (team) => this.#stored(key.digest, team || key.team);
      if (token === undefined)
        throw new RequestError(
          401,
          'this port needs a token: run "swarm login", or set SWARM_ACCESS_TOKEN',
        );
      return (team) => this.#holderOf({ token }, team);
    }
    // What is left is a port of --host. Without an access file, TLS has refused all clients that lack a certificate of
    // its CA, and the others are admins, unless they present a token of the store: then they have only its role.
    const certificate = certificateOf(socket);
    if (this.#file || token?.startsWith(TOKEN_PREFIX))
      return (team) => this.#holderOf({ certificate, token }, team);
    return this.#fixed(unlisted(certificate));
  }

  /**
   * Identifies somebody whose role comes from this node (its socket, its CA or its access file), not from the store.
   */
  #fixed(person: Person): Identify {
    const grants = person.label === "" ? [{ role: person.role, team: "" }] : [];
    return async (team) =>
      team === "" ? person : { ...person, ...(await this.#acting(person.name, grants, team)) };
  }

  async #holderOf(credentials: Credentials, team: string): Promise<Person> {
    const { certificate, token } = credentials;
    const listed = (await this.#file?.list())?.find(credentials);
    if (listed) return this.#fixed(listed)(team);
    if (token?.startsWith(TOKEN_PREFIX)) return this.#stored(digestOf("token", token), team);
    if (!certificate && token === undefined)
      throw new RequestError(
        401,
        "authenticate with a certificate (swarm --tlscert and --tlskey) or a token (swarm --token-file)",
      );
    const who = token === undefined ? `the certificate "${certificate?.cn}"` : "this token";
    throw forbidden(`${who} has no role here: ${await this.#askAdmin()}`, { reason: "no-role" });
  }

  async #stored(digest: string, team: string, step?: Step): Promise<Person> {
    // Nothing is cached here: this runs for each request, and repeatedly for each open stream, so a revocation takes
    // effect as soon as this manager has applied it.
    const { token, grants } = await findHolder(this.#control(), digest, this.#call());
    if (!token?.spec)
      throw new RequestError(
        401,
        `this token has expired or was revoked${step === "login" ? ", or is an invitation that has been used" : ""}: ask an admin for a new invitation or token`,
      );
    if (token.spec.purpose === TokenPurpose.INVITATION && step !== "login")
      throw new RequestError(401, 'this is an invitation: give it to "swarm login"');
    const { user: name } = token.spec;
    // Somebody who has lost all roles can still end their token, but gets access to no object.
    if (step === "logout") return { name, role: "viewer", label: NO_TEAM, accessToken: token };
    return { ...(await this.#acting(name, grants, team)), accessToken: token };
  }

  async #acting(name: string, grants: readonly RoleGrant[], team: string): Promise<Person> {
    const person = actingPerson(name, grants, team);
    const where = team === "" ? "here" : `in team ${team}`;
    if (!person) throw forbidden(`${name} has no role ${where}: ${await this.#askAdmin()}`);
    if (team === "" || grants.some((grant) => grant.team === team)) return person;
    const { teams } = await this.#control().listTeams(
      { consistency: ReadConsistency.LOCAL, withUsage: false },
      this.#call(),
    );
    if (teams.some(({ spec }) => spec?.annotations?.name === team)) return person;
    // Clients would take a 404 to be about the object of the request.
    throw forbidden(`there is no team ${team}: see swarm team ls`);
  }

  #control(): ControlApi {
    const control = this.#modules.control();
    if (!control) throw notManager(this.#modules.node.localState());
    return control;
  }

  /** The call needs no deadline, because the reads that use it have their own time limits. */
  #call(): Call {
    return { caller: localCaller(this.#modules), signal: new AbortController().signal };
  }

  /** Throws 403 when `person` lacks the role, or is restricted to a label and the request is not. */
  async check(person: Person, right: Right, action: string): Promise<void> {
    const { role, about } = rightFor(person, right);
    if (person.mustChooseTeam && (role !== "viewer" || about !== "common")) {
      const teams = [...new Set(person.grants?.flatMap(({ team }) => team || []))].join(", ");
      throw forbidden(`${person.name} is in several teams (${teams}): choose one with --team`);
    }
    if (!hasRole(person, role))
      throw await this.#refusal(person, `may not ${action}, which requires the role ${role}`);
    if (!exceedsLabel(person, about)) return;
    const why = person.team
      ? `may not ${action}, which concerns other teams too (for your own tasks, see "swarm ps" and "swarm service exec")`
      : `may not ${action}, because it is not limited to the label ${person.label}`;
    throw await this.#refusal(person, why);
  }

  /** Throws 403 when the request concerns objects that its person has no access to. */
  async checkObjects(request: ApiRequest, right: Right): Promise<void> {
    const { person } = request;
    if (person.role === "admin") return;
    const ask = await this.#askAdmin();
    await checkScope(request, rightFor(person, right), (why, reason) =>
      refusal(person, why, ask, reason),
    );
  }

  async #refusal(person: Person, why: string): Promise<Error> {
    return refusal(person, why, await this.#askAdmin());
  }

  async #askAdmin(): Promise<string> {
    if (!this.#file) return "ask an admin";
    const { admins } = await this.#file.list();
    if (admins.length === 0) return "ask this node's administrator";
    return `ask an admin (${admins.slice(0, ADMINS_NAMED).join(", ")})`;
  }
}

function refusal(
  { name, role, team }: Person,
  why: string,
  ask: string,
  reason?: ErrorReason,
): Error {
  return forbidden(
    `${name} is ${role === "viewer" ? "a" : "an"} ${role} ${team ? `in team ${team}` : "here"} and ${why}: ${ask}`,
    reason && { reason },
  );
}
