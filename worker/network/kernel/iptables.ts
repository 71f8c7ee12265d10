import type { Difference } from "./difference.ts";
import type { Family } from "./family.ts";
import { HOST_END } from "./names.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "./reconciler.ts";
import type { Tools } from "./tools.ts";

/** A rule as `iptables -S` prints it, without its chain. */
type IptablesRule = string;

/** Clients of published ports, and what tasks send to the outside through the overlays' network namespace. */
const FORWARDED: readonly IptablesRule[] = ["-i", "-o"].map(
  (way) => `${way} ${HOST_END.device} -j ACCEPT`,
);

/** Matches an unconditional final rule, with or without a comment. */
const LAST_WORD =
  /^(?:-m comment --comment (?:"(?:[^"\\]|\\.)*"|\S+) )?-j (ACCEPT|DROP|REJECT|RETURN)\b/;

type Command = readonly string[];

/**
 * Plans the iptables rules that let the overlays' traffic through. An accept verdict in the nft table ends only
 * that table's chain: where the Docker Engine or a firewall drops what no rule accepts, accept rules are needed in
 * their own chains too.
 *
 * They go to the end of FORWARD, after the administrator's rules and the engine's. A chain may be closed by its
 * policy, or by a last rule that drops or rejects the rest; rules after that one are never reached.
 *
 * @param listing output of `iptables -S`
 */
export function planIptables(listing: string, isWanted: boolean): readonly Command[] {
  const lines = listing.split("\n");
  const wanted = isWanted && isClosed(lines, "FORWARD") ? FORWARDED : [];
  return planChain(lines, "FORWARD", wanted);
}

interface Chain {
  /** Rules that packets can reach. */
  readonly reached: readonly IptablesRule[];
  /** The verdict for all packets that get past them; undefined = the chain's policy. */
  readonly end: string | undefined;
  /** Rules after the one with that verdict. */
  readonly unreached: readonly IptablesRule[];
}

function chainOf(lines: readonly string[], chain: string): Chain {
  const prefix = `-A ${chain} `;
  const rules = lines
    .filter((line) => line.startsWith(prefix))
    .map((line) => line.slice(prefix.length));
  const last = rules.findIndex((rule) => LAST_WORD.test(rule));
  if (last < 0) return { reached: rules, end: undefined, unreached: [] };
  const end = LAST_WORD.exec(rules[last] ?? "")?.[1];
  return { reached: rules.slice(0, last), end, unreached: rules.slice(last + 1) };
}

/** Whether a built-in chain drops or rejects packets that no rule accepts. */
function isClosed(lines: readonly string[], chain: string): boolean {
  const { end } = chainOf(lines, chain);
  if (end === undefined || end === "RETURN") return lines.includes(`-P ${chain} DROP`);
  return end !== "ACCEPT";
}

function planChain(
  lines: readonly string[],
  chain: string,
  wanted: readonly IptablesRule[],
): readonly Command[] {
  const { reached, end, unreached } = chainOf(lines, chain);
  const isOwn = (rule: IptablesRule): boolean => FORWARDED.includes(rule);
  const there = reached.filter(isOwn);
  const gone = there.filter((rule) => !wanted.includes(rule));
  const useless = unreached.filter((rule) => isOwn(rule) && !there.includes(rule));
  const missing = wanted.filter((rule) => !there.includes(rule));
  // Rule numbers start at 1. This is the number of the rule that ends the chain, after the deletions.
  const last = reached.length - gone.length + 1;
  return [
    ...[...gone, ...useless].map((rule) => ["-D", chain, ...rule.split(" ")]),
    ...missing.map((rule, at) =>
      end === undefined
        ? ["-A", chain, ...rule.split(" ")]
        : ["-I", chain, `${last + at}`, ...rule.split(" ")],
    ),
  ];
}

/** Keeps these rules for one IP version; does nothing on a host without iptables. */
export class IptablesRules implements ComparingReconciler {
  readonly #tools: Tools;
  readonly #family: Family;
  #wasWanted = false;

  constructor(tools: Tools, family: Family) {
    this.#tools = tools;
    this.#family = family;
  }

  /** The rules are the same for all overlays with this IP version. */
  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    const isFirst =
      !this.#wasWanted && [...changed.values()].some(({ after }) => after && this.#uses(after));
    if (isFirst) await this.reconcile(all);
  }

  async compare(all: OverlaysInUse): Promise<readonly Difference[]> {
    return (await this.#plan(all)).map((command) => this.#differenceOf(command));
  }

  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    const commands = await this.#plan(all);
    this.#wasWanted = [...all.values()].some((overlay) => this.#uses(overlay));
    for (const command of commands)
      await this.#tools.run(this.#family.iptables, ["-w", ...command]);
    return commands.map((command) => this.#differenceOf(command));
  }

  /**
   * The periodic comparison may be skipped only while no overlay has this IP version, because `ip monitor` does not
   * report changes of rules.
   */
  canRest(): boolean {
    return !this.#wasWanted;
  }

  async clear(): Promise<void> {
    await this.reconcile(new Map());
  }

  #uses({ address, ipv6 }: LocalOverlay): boolean {
    return this.#family.of(address, ipv6) !== "";
  }

  async #plan(all: OverlaysInUse): Promise<readonly Command[]> {
    const { out, failure } = await this.#tools.try(this.#family.iptables, ["-w", "-S"]);
    // The program is missing, or cannot read a table with rules of `nft`. The engine cannot use it then either.
    if (failure !== null) return [];
    return planIptables(
      out,
      [...all.values()].some((overlay) => this.#uses(overlay)),
    );
  }

  /** The difference that a command removes. */
  #differenceOf(command: Command): Difference {
    const rule = command.slice(command.findIndex((word) => ["-i", "-o"].includes(word))).join(" ");
    const isExtra = command[0] === "-D";
    return {
      part: "firewall",
      name: `${this.#family.iptables} ${command.join(" ")}`,
      expected: isExtra ? "" : rule,
      actual: isExtra ? rule : "",
    };
  }
}
