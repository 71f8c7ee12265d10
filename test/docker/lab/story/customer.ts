import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import type { Machine } from "../../../lab/machine.ts";
import { DOMAIN, type Team } from "../../../lab/team.ts";
import { until } from "../../../system/until.ts";

/** What the story's clients send, whether or not the site has a password yet. */
export const LOGIN = "customer:open sesame";

const KINDS = ["rows", "files"] as const;
export type Kind = (typeof KINDS)[number];

/** How many writes of each kind had been acknowledged at some moment. */
export type Mark = Readonly<Record<Kind, number>>;

/** How long the site may take to work again. */
const SETTLE_MS = 120_000;

/** A client outside the swarm that keeps writing through the site, and records what is acknowledged. */
export class Customer {
  readonly #team: Team;
  readonly #entrances: readonly Machine[];
  readonly #process: ChildProcess;
  readonly #closed: Promise<unknown>;
  readonly #acknowledged: Record<Kind, string[]> = { rows: [], files: [] };

  /** @param entrances the machines to which the domain leads */
  constructor(team: Team, entrances: readonly Machine[]) {
    this.#entrances = entrances;
    this.#team = team;
    const [program = "", ...args] = team.site.outside(
      process.execPath,
      path.join(import.meta.dirname, "client.mjs"),
      DOMAIN,
      team.laptop.file("/root/root.crt"),
      LOGIN,
      ...entrances.map(({ address }) => address),
    );
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    createInterface(child.stdout).on("line", (line) => {
      const [kind, n] = line.split(" ") as [Kind, string];
      this.#acknowledged[kind].push(kind === "rows" ? n : `${n}:upload ${n}`);
    });
    this.#process = child;
    this.#closed = once(child, "close");
  }

  mark(): Mark {
    return { rows: this.#acknowledged.rows.length, files: this.#acknowledged.files.length };
  }

  /** Gives up what was acknowledged since `mark`, after data has returned to a backup that was begun then. */
  giveUp(kind: Kind, mark: Mark): void {
    this.#acknowledged[kind].length = mark[kind];
  }

  /** What was acknowledged until `mark`, as the site lists it. */
  acknowledged(kind: Kind, mark: Mark): readonly string[] {
    return this.#acknowledged[kind].slice(0, mark[kind]);
  }

  /** Waits until the site takes new writes. Then every running machine must serve all that was ever acknowledged. */
  async assertNothingLost(): Promise<void> {
    const before = this.mark();
    const hasNew = async (): Promise<boolean> =>
      KINDS.every((kind) => this.mark()[kind] > before[kind]);
    await until("the site acknowledges a row and a file", hasNew, SETTLE_MS);
    const [rows, files] = [[...this.#acknowledged.rows], [...this.#acknowledged.files]];
    for (const { name, address } of this.#entrances.filter(({ isRunning }) => isRunning)) {
      const missing = async (wanted: readonly string[], page: string): Promise<string[]> => {
        const found = await this.#read(address, page);
        return wanted.filter((one) => !found.has(one));
      };
      assert.deepEqual(await missing(rows, "rows"), [], `rows are missing at ${name}`);
      assert.deepEqual(await missing(files, "files?files"), [], `files are missing at ${name}`);
      const isDone = async (): Promise<boolean> =>
        (await missing(files, "files?thumbnails")).length === 0;
      await until("the worker has seen every upload", isDone, SETTLE_MS);
    }
  }

  async leave(): Promise<void> {
    this.#process.stdin?.end();
    await this.#closed;
  }

  /** The lines of the first complete answer. */
  #read(address: string, page: string): Promise<ReadonlySet<string>> {
    const curl = `curl -f -m 10 --connect-to ::${address}: 'https://${DOMAIN}/cgi-bin/${page}'`;
    const look = async (): Promise<ReadonlySet<string> | undefined> => {
      const lines = new Set((await this.#team.laptop.run(curl)).split("\n"));
      return lines.has("end") ? lines : undefined;
    };
    return until(`${address} serves ${page}`, look, SETTLE_MS);
  }
}
