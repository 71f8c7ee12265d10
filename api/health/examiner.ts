import type { Health } from "../../contract/api/skep-types.ts";
import { assert } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import { SharedRuns } from "../../lib/shared-runs.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { actingPerson } from "../access/acting.ts";
import { LOCAL, type Person } from "../access/person.ts";
import type { ApiRequest, Received } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import type { Examination, Examinations } from "./examination.ts";
import type { FactReader } from "./read-facts.ts";

type MakeRequest = (received: Received, signal: AbortSignal) => ApiRequest;

/** Examines this node and its swarm. Concurrent callers with the same role, label and team share one examination. */
export class Examiner implements Examinations {
  readonly #clock: Clock;
  readonly #makeRequest: MakeRequest;
  readonly #runs: SharedRuns<Examination>;
  #reader: FactReader | undefined;

  constructor(clock: Clock, makeRequest: MakeRequest) {
    this.#clock = clock;
    this.#makeRequest = makeRequest;
    this.#runs = new SharedRuns(clock);
  }

  examine(person: Person, signal: AbortSignal, isFresh = false): Promise<Examination> {
    if (isFresh) this.#reader?.expireProbes();
    // The reads get only these fields of the person, which are also the key for sharing. So callers who share an
    // examination cannot differ in what they may see.
    const { role, label, team, mustChooseTeam } = person;
    const scope: Person = {
      name: "health",
      role,
      label,
      ...(team && { team }),
      ...(mustChooseTeam && { mustChooseTeam }),
    };
    return this.#runs.join(JSON.stringify(scope), (shared) => this.#run(scope, shared), signal);
  }

  /** The facts that an operator of `team` sees; those of an admin if it is empty. */
  async facts(team: string, signal: AbortSignal): Promise<Facts> {
    const person = actingPerson(LOCAL.name, [{ role: LOCAL.role, team: "" }], team);
    assert(person, "an admin has a role in every team");
    return (await this.examine(person, signal)).facts;
  }

  async #run(person: Person, signal: AbortSignal): Promise<Examination> {
    // The checks are loaded on demand, because they would slow down every start.
    const { FactReader: Reader } = await import("./read-facts.ts");
    const { diagnose, diagnoseInFull } = await import("../../manager/health/diagnose.ts");
    this.#reader ??= new Reader(this.#clock);
    const received: Received = {
      version: undefined,
      params: {},
      // This manager's own copy of the store, because there may be no leader.
      query: new URLSearchParams({ consistency: "local" }),
      headers: {},
      body: new JsonObject({}),
      verb: "GET /skep/v1/health",
      person,
    };
    const facts = await this.#reader.read((until) => this.#makeRequest(received, until), signal);
    await this.#clock.turn();
    signal.throwIfAborted();
    const health = diagnoseInFull(facts);
    const bytesOf = (value: Health): Uint8Array => Buffer.from(`${JSON.stringify(value)}\n`);
    let plain: Uint8Array | undefined;
    let folded: Uint8Array | undefined;
    const json = (isGrouped: boolean): Uint8Array =>
      isGrouped ? (folded ??= bytesOf(diagnose(facts, health))) : (plain ??= bytesOf(health));
    return { facts, health, json };
  }
}
