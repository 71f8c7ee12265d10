import type { IncomingMessage } from "node:http";
import type { Duplex, Writable } from "node:stream";
import { TLSSocket } from "node:tls";
import { every, type Clock } from "../../lib/clock.ts";
import type { Right } from "../../lib/routes/route.ts";
import type { ApiRequest } from "../api-request.ts";
import { RequestError } from "../request-error.ts";
import { LOOK_AGAIN_MS, type AccessFile } from "./access-file.ts";
import type { Credentials } from "./access-list.ts";
import { hasRightsOf, hasRole, LOCAL, type Person } from "./person.ts";
import { checkScope } from "./scope.ts";

/** Number of admins named in a refusal. */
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

/** Identifies the person who makes a request and checks their rights. */
export class Authorizer {
  readonly #file: AccessFile | undefined;
  readonly #clock: Clock;
  /** The credentials that each person presented. They are kept out of {@link Person}, so that tokens stay here. */
  readonly #credentials = new WeakMap<Person, Credentials>();
  readonly #deputies = new WeakMap<Duplex, Person>();

  /** Without a file, every client that the listener accepts may do everything. */
  constructor(file: AccessFile | undefined, clock: Clock) {
    this.#file = file;
    this.#clock = clock;
  }

  /** Throws 401 without credentials, 403 for unknown ones. */
  async personOf(request: IncomingMessage): Promise<Person> {
    const { socket } = request;
    const deputy = this.#deputies.get(socket);
    if (deputy) {
      const shown = this.#credentials.get(deputy);
      return shown ? this.#holderOf(shown) : deputy;
    }
    if (!(socket instanceof TLSSocket)) return LOCAL;
    const certificate = certificateOf(socket);
    if (!this.#file) return { ...LOCAL, name: certificate?.cn || LOCAL.name };
    const token = takeToken(request);
    return this.#holderOf({
      ...(certificate && { certificate }),
      ...(token !== undefined && { token }),
    });
  }

  /**
   * Makes requests on `connection` act as `person`, as returned by {@link personOf}. Each request gets the role that
   * the person's credentials have at that time.
   */
  deputize(connection: Duplex, person: Person): void {
    this.#deputies.set(connection, person);
  }

  /** Destroys `answer`, such as a stream of logs or a terminal, if `person` loses rights before it closes. */
  guard(person: Person, answer: Writable): void {
    const credentials = this.#credentials.get(person);
    if (!credentials || answer.destroyed) return;
    const look = async (): Promise<void> => {
      const now = (await this.#file?.list())?.find(credentials);
      if (!now || !hasRightsOf(now, person)) answer.destroy();
    };
    const cancel = every(this.#clock, LOOK_AGAIN_MS, () => void look());
    answer.once("close", cancel);
  }

  async #holderOf(credentials: Credentials): Promise<Person> {
    const { certificate, token } = credentials;
    const person = (await this.#file?.list())?.find(credentials);
    if (person) {
      this.#credentials.set(person, credentials);
      return person;
    }
    if (!certificate && token === undefined)
      throw new RequestError(
        401,
        "authenticate with a certificate (swarm --tlscert and --tlskey) or a token (swarm --token-file)",
      );
    const who = token === undefined ? `the certificate "${certificate?.cn}"` : "this token";
    throw new RequestError(403, `${who} has no role here: ${await this.#askAdmin()}`);
  }

  /** Throws 403 when `person` lacks the role, or is restricted to a label and the request is not. */
  async check(person: Person, { role, about }: Right, verb: string): Promise<void> {
    if (!hasRole(person, role))
      throw await this.#refusal(person, `may not ${verb}, which requires the role ${role}`);
    if (person.label !== "" && about === "everything")
      throw await this.#refusal(
        person,
        `may not ${verb}, because it is not limited to the label ${person.label}`,
      );
  }

  /** Throws 403 when the request concerns objects that `person` has no access to. */
  async checkObjects(person: Person, right: Right, request: ApiRequest): Promise<void> {
    if (person.role === "admin") return;
    const ask = await this.#askAdmin();
    await checkScope(person, right, request, (why) => refusal(person, why, ask));
  }

  async #refusal(person: Person, why: string): Promise<Error> {
    return refusal(person, why, await this.#askAdmin());
  }

  async #askAdmin(): Promise<string> {
    const admins = (await this.#file?.list())?.admins ?? [];
    if (admins.length === 0) return "ask this node's administrator";
    return `ask an admin (${admins.slice(0, ADMINS_NAMED).join(", ")})`;
  }
}

function refusal({ name, role }: Person, why: string, ask: string): Error {
  return new RequestError(
    403,
    `${name} is ${role === "viewer" ? "a" : "an"} ${role} here and ${why}: ${ask}`,
  );
}
