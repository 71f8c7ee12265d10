import { BUCKET_SEED, BUCKETS } from "../../client-buckets.ts";
import { IPV4, type Family } from "../family.ts";
import { TABLE } from "../names.ts";
import { NO_RULES, type RuleParts, type Rules, type Spread } from "./rules.ts";
import { emptyTable, type Table } from "./table.ts";

/** The commands that turn one state of the nft table into another. */
export interface RulePlan {
  /** Commands of `nft`, in the order of their transaction; empty = nothing to do. */
  readonly commands: readonly string[];
  /**
   * Chains and counters that are no longer referenced, as `chain NAME` and `counter NAME`. Chains are flushed now.
   * They are deleted in a later transaction: kernels before 6.2 drop the references only when this one is committed.
   */
  readonly retired: readonly string[];
}

/**
 * How the rules of a chain are written. Before `add rule`, `nft` reads the names of all chains and sets from the kernel.
 * It does not for a block, `add chain NAME { RULE; }`, but older versions may ignore a block's rules.
 */
export type RuleSyntax = "rule" | "block";

/** The bucket of the client's address. */
const clientBucket = (ip: Family["name"]): string =>
  `jhash ${ip} saddr mod ${BUCKETS} seed ${BUCKET_SEED}`;

/** The chains and counters of `rules`, as `chain NAME` and `counter NAME`. */
export function objectsOf({ chains }: Rules): ReadonlySet<string> {
  const names = new Set<string>();
  for (const [name, { counter }] of chains) {
    names.add(`chain ${name}`);
    if (counter !== undefined) names.add(`counter ${counter}`);
  }
  return names;
}

/** `chain NAME` or `counter NAME` as commands name it. */
export function objectIn(object: string, { name: family }: Family): string {
  const [kind, name] = object.split(" ");
  return `${kind} ${family} ${TABLE} ${name}`;
}

/** Replaces the whole table of `family`. */
export function planTable(
  table: Table,
  parts: RuleParts,
  family: Family = IPV4,
): readonly string[] {
  const batch = new RuleBatch(family, "rule");
  for (const rules of parts.values()) batch.change(NO_RULES, rules);
  return [...emptyTable(table, family), ...batch.commands];
}

export function planRules(
  before: Rules | undefined,
  after: Rules | undefined,
  family: Family = IPV4,
  syntax: RuleSyntax = "rule",
): RulePlan {
  const batch = new RuleBatch(family, syntax);
  batch.change(before ?? NO_RULES, after ?? NO_RULES);
  return { commands: batch.commands, retired: batch.retired };
}

class RuleBatch {
  readonly retired: string[] = [];
  readonly #table: string;
  readonly #family: Family;
  readonly #syntax: RuleSyntax;
  readonly #removed: string[] = [];
  readonly #chains: string[] = [];
  readonly #added: string[] = [];

  constructor(family: Family, syntax: RuleSyntax) {
    this.#syntax = syntax;
    this.#family = family;
    this.#table = `${family.name} ${TABLE}`;
  }

  get commands(): readonly string[] {
    return [...this.#removed, ...this.#chains, ...this.#added];
  }

  change(before: Rules, after: Rules): void {
    for (const [set, elements] of before.elements) {
      const wanted = after.elements.get(set);
      const gone = [...elements].filter(([key, value]) => wanted?.get(key) !== value);
      this.#elements(this.#removed, "delete", set, gone);
    }
    const there = objectsOf(before);
    const wanted = objectsOf(after);
    for (const object of wanted)
      if (object.startsWith("counter ") && !there.has(object))
        this.#chains.push(`add ${objectIn(object, this.#family)}`);
    for (const [name, spread] of after.chains) this.#spread(name, before.chains.get(name), spread);
    for (const object of there) {
      if (wanted.has(object)) continue;
      if (object.startsWith("chain ")) this.#chains.push(`flush ${objectIn(object, this.#family)}`);
      this.retired.push(object);
    }
    for (const [set, elements] of after.elements) {
      const there = before.elements.get(set);
      const fresh = [...elements].filter(([key, value]) => there?.get(key) !== value);
      this.#elements(this.#added, "add", set, fresh);
    }
  }

  #elements(
    to: string[],
    verb: "add" | "delete",
    set: string,
    elements: readonly (readonly [string, string])[],
  ): void {
    if (elements.length === 0) return;
    const words = elements.map(([key, value]) => (value === "" ? key : `${key} : ${value}`));
    to.push(`${verb} element ${this.#table} ${set} { ${words.join(", ")} }`);
  }

  #spread(name: string, before: Spread | undefined, after: Spread): void {
    if (before && isSame(before, after)) return;
    const chain = `${this.#table} ${name}`;
    const rules = rulesOf(after, this.#family);
    this.#chains.push(`${before ? "flush" : "add"} chain ${chain}`);
    if (this.#syntax === "block" && rules.length > 0)
      this.#chains.push(`add chain ${chain} { ${rules.join("; ")}; }`);
    else for (const rule of rules) this.#chains.push(`add rule ${chain} ${rule}`);
  }
}

function isSame(one: Spread, other: Spread): boolean {
  return (
    one.protocol === other.protocol &&
    one.isSticky === other.isSticky &&
    one.counter === other.counter &&
    one.backends.length === other.backends.length &&
    one.backends.every((backend, at) => backend === other.backends[at])
  );
}

/**
 * The rules of a chain. Without backends there are none: the connection passes on to the filter chains and is rejected
 * there. With several, the first rule chooses one, and the last falls back to the first backend: while the kernel
 * replaces a rule, it may still apply the old one with an empty map, which would refuse the connection. The first rule
 * counts the connection.
 */
function rulesOf(
  { protocol, isSticky, backends, counter }: Spread,
  { name: ip }: Family,
): readonly string[] {
  const [first] = backends;
  if (first === undefined) return [];
  const match = protocol ? `meta l4proto ${protocol.number} ` : "";
  const count = counter === undefined ? "" : `counter name "${counter}" `;
  const [address = "", port] = first.split(" . ");
  const single = port ? `${ip === "ip6" ? `[${address}]` : address}:${port}` : address;
  const fixed = `dnat to ${single}`;
  if (backends.length === 1) return [`${match}${count}${fixed}`];
  const targets = backends.map((backend, at) => `${at} : ${backend}`).join(", ");
  const to = protocol ? `dnat ${ip} addr . port to` : "dnat to";
  const choice = isSticky ? clientBucket(ip) : `numgen inc mod ${backends.length}`;
  return [`${match}${count}${to} ${choice} map { ${targets} }`, `${match}${fixed}`];
}
