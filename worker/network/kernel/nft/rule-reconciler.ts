import type { Clock } from "../../../../lib/clock.ts";
import { isSwarmError } from "../../../../lib/errors.ts";
import type { Difference } from "../difference.ts";
import type { Family } from "../family.ts";
import type { LocalOverlay } from "../local-overlay.ts";
import { TABLE } from "../names.ts";
import type { ChangedOverlays, ComparingReconciler, OverlaysInUse } from "../reconciler.ts";
import { Tools } from "../tools.ts";
import { NftShell } from "./nft-shell.ts";
import { differences, readFacts, wantedFacts, type TableFacts } from "./read-rules.ts";
import { objectIn, objectsOf, planRules, planTable, type RuleSyntax } from "./rule-plan.ts";
import { NO_RULES, type RuleParts, type Rules } from "./rules.ts";
import { addSets, emptyTable, type Table } from "./table.ts";

/** Key, among the network ids, of the rules that all overlays share. */
const COMMON = "common";

/** Skep's tables have no flags. They are found in the text, because some versions of `nft` print broken JSON for them. */
const TABLE_FLAGS = /"table": \{[^}]*"flags": (?!\[\])/;

/** Keeps an nft table of one IP version. It exists while an overlay or the nodes between them use that version. */
export class RuleReconciler implements ComparingReconciler {
  readonly #table: Table;
  readonly #family: Family;
  readonly #list: readonly string[];
  /** The table exists, as far as this process knows. */
  #exists = false;
  readonly #tools: Tools;
  readonly #shell: NftShell;
  /** What the overlays share, as last configured in the kernel. */
  #common: Rules | undefined;
  /**
   * The last listing of the table that was found correct, and the overlays it was compared with; empty after a
   * change.
   */
  #checked = "";
  #checkedFor: OverlaysInUse = new Map();
  /** See {@link Table.circumstances}; undefined until they are first read. */
  #circumstances: string | undefined;
  /** The table without any overlay, as listed by the host's `nft`; the listing differs from the input syntax. */
  #base: TableFacts | undefined;
  /** The rule syntax that the host's `nft` supports; undefined until the table is first changed. */
  #syntax: RuleSyntax | undefined;
  /** Empty chains and unused counters that are still to be deleted: `chain NAME`, `counter NAME`. */
  readonly #retired = new Set<string>();

  /** @param enter command prefix for running in the table's namespace */
  constructor(table: Table, family: Family, enter: readonly string[], clock: Clock) {
    this.#table = table;
    this.#family = family;
    this.#list = ["-n", "-j", "list", "table", family.name, TABLE];
    this.#tools = new Tools(clock, enter);
    this.#shell = new NftShell(this.#tools, clock);
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    this.#checked = "";
    if (this.#exists) this.#syntax ??= await this.#findSyntax();
    const commands: string[] = [];
    const retired: string[] = [];
    const take = (before: Rules | undefined, after: Rules | undefined): void => {
      const plan = planRules(before, after, this.#family, this.#syntax);
      commands.push(...plan.commands);
      retired.push(...plan.retired);
      for (const object of after ? objectsOf(after) : []) this.#retired.delete(object);
    };
    const rulesOf = (overlay: LocalOverlay | null): Rules | undefined =>
      overlay ? this.#table.rulesOf(overlay, this.#family) : undefined;
    for (const { before, after } of changed.values()) take(rulesOf(before), rulesOf(after));
    if ([...changed.values()].some(({ isOfNodes }) => isOfNodes)) {
      const common = this.#commonRules(all);
      take(this.#common, common);
      this.#common = common;
    }
    if (!this.#isNeeded(all)) return this.#remove();
    if (!this.#exists || this.#hasOtherCircumstances(all)) return this.#load(this.#partsOf(all));
    try {
      await this.#shell.run(commands);
      await this.#deleteRetired();
    } catch {
      // The table is not as it was configured: another program has changed it.
      return this.#load(this.#partsOf(all));
    }
    for (const object of retired) this.#retired.add(object);
  }

  async compare(all: OverlaysInUse): Promise<readonly Difference[]> {
    const { out, failure } = await this.#listTable();
    if (out !== "" && out === this.#checked && isSame(all, this.#checkedFor)) return [];
    const parts = this.#partsOf(all);
    return this.#compare(all, parts, failure === null ? out : null);
  }

  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    this.#shell.rest();
    if (this.#hasOtherCircumstances(all) && this.#isNeeded(all))
      await this.#load(this.#partsOf(all));
    const { out, failure } = await this.#listTable();
    this.#exists = failure === null;
    if (out !== "" && out === this.#checked && isSame(all, this.#checkedFor)) return [];
    const parts = this.#partsOf(all);
    this.#common = parts.get(COMMON);
    const different = await this.#compare(all, parts, failure === null ? out : null);
    if (!this.#isNeeded(all)) {
      await this.#remove();
      return different;
    }
    if (different.length > 0) await this.#load(parts);
    else if (this.#retired.size > 0) await this.#deleteRetired();
    else {
      this.#checked = out;
      this.#checkedFor = new Map(all);
    }
    return different;
  }

  /**
   * The periodic comparison may be skipped only while no table is needed, because `ip monitor` does not report changes
   * of rules.
   */
  canRest(all: OverlaysInUse): boolean {
    return !this.#isNeeded(all);
  }

  /** Adds an existing set, which fails only if the table is missing. */
  async isLost(all: OverlaysInUse): Promise<boolean> {
    if (!this.#isNeeded(all)) return false;
    if ((this.#table.circumstances?.(all.values()) ?? "") !== this.#circumstances) return true;
    return this.#shell.run(addSets(this.#table, this.#family).slice(0, 1)).then(
      () => false,
      () => true,
    );
  }

  async clear(): Promise<void> {
    this.#common = undefined;
    this.#exists = true; // an earlier run may have left it
    await this.#remove();
  }

  close(): void {
    this.#shell.close();
    this.#tools.close();
  }

  /** Lists the table without counter values, so that an unchanged table gives the same text. */
  async #listTable(): Promise<{ readonly out: string; readonly failure: string | null }> {
    const { out, failure } = await this.#tools.try("nft", this.#list);
    return { out: out.replaceAll(/"packets": \d+, "bytes": \d+/g, '"packets": 0'), failure };
  }

  /** @param listing the table as `nft` lists it; null if there is none */
  async #compare(
    all: OverlaysInUse,
    parts: RuleParts,
    listing: string | null,
  ): Promise<readonly Difference[]> {
    const table = { part: "rule", name: `${this.#name} in ${this.#table.place}` } as const;
    if (!this.#isNeeded(all))
      return listing === null ? [] : [{ ...table, expected: "", actual: "a table" }];
    if (listing === null) return [{ ...table, expected: "a table", actual: "" }];
    if (TABLE_FLAGS.test(listing))
      return [{ ...table, expected: "an active table", actual: "a dormant table" }];
    const wanted = wantedFacts(parts, await this.#baseFacts());
    return differences(wanted, readFacts(listing), this.#retired);
  }

  get #name(): string {
    return `table ${this.#family.name} ${TABLE}`;
  }

  /** Whether the table is needed: for addresses on an overlay, or for VXLAN packets. */
  #isNeeded(all: OverlaysInUse): boolean {
    return [...all.values()].some(
      ({ address, ipv6, underlay }) =>
        this.#family.of(address, ipv6) !== "" || this.#family.of(underlay, underlay) !== "",
    );
  }

  async #remove(): Promise<void> {
    this.#checked = "";
    this.#retired.clear();
    if (this.#exists) await this.#shell.run([`add ${this.#name}`, `delete ${this.#name}`]);
    this.#exists = false;
  }

  async #baseFacts(): Promise<TableFacts> {
    this.#base ??= await this.#tryOut(emptyTable(this.#table, this.#family));
    return this.#base;
  }

  async #findSyntax(): Promise<RuleSyntax> {
    const block = `add chain ${this.#family.name} ${TABLE} trial { counter; accept; }`;
    try {
      const facts = await this.#tryOut([`add ${this.#name}`, block]);
      return facts.get("chain trial") === "2 rules" ? "block" : "rule";
    } catch (error) {
      if (!isSwarmError(error, "unavailable")) throw error;
      // The feature test was refused. Single rules are slower, but work with every version.
      return "rule";
    }
  }

  /** The table that `commands` create in a temporary network namespace. */
  async #tryOut(commands: readonly string[]): Promise<TableFacts> {
    const args = ["--net", "--", "/bin/sh", "-c", `nft -f - && nft ${this.#list.join(" ")}`];
    return readFacts(await this.#tools.run("unshare", args, `${commands.join("\n")}\n`));
  }

  async #load(parts: RuleParts): Promise<void> {
    this.#checked = "";
    this.#retired.clear();
    await this.#shell.run(planTable(this.#table, parts, this.#family));
    this.#exists = true;
  }

  async #deleteRetired(): Promise<void> {
    await this.#shell.run(
      [...this.#retired].map((object) => `delete ${objectIn(object, this.#family)}`),
    );
    this.#retired.clear();
  }

  /**
   * Whether what the rules depend on besides the overlays, such as the node's addresses, has changed since the last
   * call. The resulting table changes do not count as changes by another program.
   */
  #hasOtherCircumstances(all: OverlaysInUse): boolean {
    const before = this.#circumstances;
    this.#circumstances = this.#table.circumstances?.(all.values()) ?? "";
    return before !== undefined && before !== this.#circumstances;
  }

  #commonRules(all: OverlaysInUse): Rules {
    return this.#table.commonRules?.(all.values(), this.#family) ?? NO_RULES;
  }

  #partsOf(all: OverlaysInUse): RuleParts {
    const parts = new Map<string, Rules>();
    for (const [id, overlay] of all) parts.set(id, this.#table.rulesOf(overlay, this.#family));
    return parts.set(COMMON, this.#commonRules(all));
  }
}

/** An overlay that has changed is a different object. */
function isSame(one: OverlaysInUse, other: OverlaysInUse): boolean {
  return one.size === other.size && [...one].every(([id, overlay]) => other.get(id) === overlay);
}
