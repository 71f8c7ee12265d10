/** What the chapters share: the machines, the user's terminal, and the promises that must hold after every step. */
import assert from "node:assert/strict";
import path from "node:path";
import { setTimeout } from "node:timers/promises";
import type { VolumeBackup } from "../../../../contract/api/data-types.ts";
import type { Finding, Health } from "../../../../contract/api/skep-types.ts";
import { LAN } from "../../../docs/setting.ts";
import { missingForHttps } from "../../../lab/https.ts";
import type { Machine } from "../../../lab/machine.ts";
import { useSite } from "../../../lab/site.ts";
import { DOMAIN, setUpTeam, type Team } from "../../../lab/team.ts";
import { skipWhere } from "../../../skip-where.ts";
import type { Run } from "../../../system/swarm-process.ts";
import { until } from "../../../system/until.ts";
import { Customer, type Mark } from "./customer.ts";
import { PostgresWatch } from "./postgres-watch.ts";

/** From Debian's packages of these names. */
export const RESTIC = "/usr/bin/restic";
const MAKE = "/usr/bin/make";
const GIT = "/usr/bin/git";
/** The off-site repository, on the laptop's disk, and the file with its password. */
export const OFF_SITE = { directory: "/root/off-site", passwordFile: "/root/password" } as const;
export const PROJECT = "shop";
const RESTIC_PAUSE_MS = 5_000;
const STEP_LIMIT_MS = 600_000;
/** How long the swarm may take to get over a step. */
const SETTLE_MS = 120_000;

/** The backup that a snapshot's tag describes, if any. Only the path of an archive would name it, not that of a tree. */
function backupIdIn(tag: string): string | undefined {
  const [, encoded] = /^about:(.+)/.exec(tag) ?? [];
  if (!encoded) return undefined;
  const about = Buffer.from(encoded, "base64url").toString();
  return (JSON.parse(about) as { backup?: { id: string } }).backup?.id;
}

export class Story {
  /** The number of machines in the swarm at the beginning. */
  readonly size: number;
  /** Where the user types, and the command that deploys from there. A chapter that changes them says so here. */
  folder = "/root/shop";
  up = "swarm up";
  /** The name of the database's service. */
  database = "shop_db";
  /** The project's directory with the database's files. */
  directory = "data";
  /** The machine to which the domain leads, if not to the nodes. */
  front: Machine | undefined;
  /** Whether the site must refuse visitors who do not log in. */
  hasPassword = false;
  /** What the last backup has at least. */
  backedUp: Mark = { rows: 0, files: 0 };
  /** The number of the first upload of the latest visitors. */
  firstUpload = 0;
  /** The IDs of the last backup's files. */
  #awaitedOffSite: readonly string[] = [];
  #team: Team | undefined;
  #customer: Customer | undefined;
  #watch: PostgresWatch | undefined;
  #transcript = "";

  constructor(size: number) {
    this.size = size;
  }

  get team(): Team {
    return this.#team ?? assert.fail("the machines exist in tests and hooks only");
  }

  get customer(): Customer {
    return this.#customer ?? assert.fail("the shop is not open yet");
  }

  get postgres(): PostgresWatch {
    return this.#watch ?? assert.fail("the machines exist in tests and hooks only");
  }

  async begin(team: Team): Promise<void> {
    this.#team = team;
    this.#watch = new PostgresWatch(team.nodes);
    for (const machine of team.site.machines) await machine.copy([RESTIC], "/usr/local/bin");
    await team.laptop.copy([MAKE, GIT], "/usr/local/bin");
    await team.laptop.run("ln -s git /usr/local/bin/git-upload-pack");
    await team.laptop.run(`mkdir ${this.folder} ${this.folder}/data`);
    await team.laptop.copy([`${path.join(import.meta.dirname, "project")}/.`], this.folder);
  }

  /** From now on, a customer writes all the time. */
  openShop(): void {
    this.#customer = new Customer(this.team, this.front ? [this.front] : this.team.nodes);
  }

  async end(): Promise<void> {
    this.#watch?.stop();
    await this.#customer?.leave();
  }

  /** What was typed and printed since the last call. */
  takeTranscript(): string {
    const text = this.#transcript;
    this.#transcript = "";
    return text;
  }

  /** Runs a line in the project's folder, without a terminal. All that it prints is in `out`. */
  async attempt(line: string): Promise<Run> {
    const result = await this.team.laptop.try(`exec 2>&1; cd ${this.folder} && { ${line}; }`);
    this.#transcript += `$ ${line}\n${result.out}`;
    return result;
  }

  /** The output of a line that must end with `status`. */
  async type(line: string, status = 0): Promise<string> {
    const { code, out } = await this.attempt(line);
    assert.equal(code, status, `${line}\n${out}`);
    return out;
  }

  async findings(): Promise<readonly Finding[]> {
    const { out } = await this.team.laptop.try("swarm doctor --format json");
    return (JSON.parse(out) as Health).Findings;
  }

  /** The IDs of the stack's running tasks. */
  tasks(): Promise<string> {
    return this.team.laptop.run("swarm stack ps -q --filter desired-state=running shop | sort");
  }

  /** Deploys, which must replace no task. */
  async assertUpChangesNothing(): Promise<void> {
    const before = await this.tasks();
    await this.type(this.up);
    assert.equal(await this.tasks(), before);
  }

  /** Every acknowledged row and file is served over HTTPS, and there has never been a second PostgreSQL. */
  async assertDataIsWhole(): Promise<void> {
    await this.customer.assertNothingLost();
    assert.equal(this.postgres.homes().length, 1);
    assert.equal(this.postgres.most.length, 1, `servers ran on ${this.postgres.most.join(", ")}`);
  }

  /**
   * Nothing has a setting about data, and the project or one of its services makes a set of each volume when asked. Skep copies
   * sets off-site by itself, while the next step runs, so this checks those of the last call.
   */
  async assertBackupsGoOn(name: string): Promise<void> {
    const labels = "swarm service inspect --format '{{json .Spec.Labels}}'";
    const all = await this.type(`${labels} $(swarm stack services -q ${PROJECT})`);
    // The last release has labelled its projects by itself.
    assert.doesNotMatch(all, /"skep\.(backup|data|volume":"(?!sticky))/);
    await this.assertSetsAreOffSite();
    const mark = this.customer.mark();
    const before = new Set((await this.#backups()).map(({ ID }) => ID));
    await this.type(`swarm backup create ${name}`);
    const made = (await this.#backups()).filter(({ ID }) => !before.has(ID));
    const volumes = made.map(({ Volume }) => (Volume === "shop_uploads" ? "uploads" : "database"));
    const expected = { [PROJECT]: ["database", "uploads"], [this.database]: ["database"] };
    assert.deepEqual(volumes.toSorted(), expected[name] ?? ["uploads"]);
    this.#awaitedOffSite = made.map(({ ID }) => ID);
    this.backedUp = mark;
  }

  /** Reads the repository with restic itself. */
  async assertSetsAreOffSite(): Promise<void> {
    // A story without backups has no repository.
    if (this.#awaitedOffSite.length === 0) return;
    const list = `restic -r ${OFF_SITE.directory} -p ${OFF_SITE.passwordFile} snapshots --no-lock --json`;
    const areCopied = async (): Promise<boolean> => {
      const snapshots = JSON.parse(await this.team.laptop.run(list)) as { tags?: string[] }[];
      const ids = new Set(snapshots.flatMap(({ tags = [] }) => tags.map(backupIdIn)));
      if (this.#awaitedOffSite.every((id) => ids.has(id))) return true;
      // Each start of restic derives a key, which takes the CPU from the copy.
      return setTimeout(RESTIC_PAUSE_MS, false);
    };
    await until(`${this.#awaitedOffSite.join(", ")} are off-site`, areCopied, SETTLE_MS);
  }

  /** The site asks for its password at each of `machines` if it has one, and otherwise at none. */
  async assertPasswordHolds(from: Machine, machines: readonly Machine[]): Promise<void> {
    for (const { name, address } of machines.filter(({ isRunning }) => isRunning)) {
      // Without .curlrc, which has the login.
      const curl = `curl -q -sSk -m 30 -o /dev/null -w '%{http_code}' --connect-to ::${address}: https://${DOMAIN}/motd.txt`;
      assert.equal(await from.run(curl), this.hasPassword ? "401" : "200", `a stranger at ${name}`);
    }
  }

  /** All promises. A step ends with this, and names what to back up if the database is not enough. */
  async assertAllIsWell(toBackUp: string = this.database): Promise<void> {
    await this.assertDataIsWhole();
    await this.assertPasswordHolds(this.team.laptop, this.team.nodes);
    await this.assertBackupsGoOn(toBackUp);
  }

  async #backups(): Promise<readonly VolumeBackup[]> {
    return JSON.parse(await this.team.laptop.run("swarm backup ls -o json")) as VolumeBackup[];
  }
}

/** A chapter adds its steps as tests. Each goes on where the last one has ended. */
export type Chapter = (story: Story) => void;

/** Tells the chapters in order, on `size` machines, and then the `ending`. `SKEP_TRANSCRIPT=1` prints what is typed also for steps that pass. */
export function tell(
  title: string,
  size: number,
  chapters: readonly Chapter[],
  ending?: Chapter,
): void {
  describe(title, function () {
    this.timeout(STEP_LIMIT_MS);
    this.bail(true);
    const story = new Story(size);
    before(function () {
      skipWhere(this, missingForHttps());
    });
    // Before the site's own hook, which removes the customer's network.
    after(() => story.end());
    const site = useSite(LAN);
    before(async () => story.begin(await setUpTeam(site(), size)));
    afterEach(function () {
      const transcript = story.takeTranscript();
      if (this.currentTest?.state === "failed" || process.env["SKEP_TRANSCRIPT"])
        process.stderr.write(transcript);
    });
    for (const chapter of chapters) chapter(story);
    describe("the end", () => {
      it("has all data, and the last sets off-site", async () => {
        await story.assertDataIsWhole();
        await story.assertSetsAreOffSite();
      });
    });
    ending?.(story);
  });
}
