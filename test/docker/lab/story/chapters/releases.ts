import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import path from "node:path";
import { createInterface } from "node:readline";
import { DOMAIN } from "../../../../lab/team.ts";
import { until } from "../../../../system/until.ts";
import type { Story } from "../story.ts";

const RELEASES = Number(process.env["SKEP_RELEASES"] ?? 20);
/** Each step numbers its uploads from the next multiple of this, far above those of the customer. */
const UPLOADS_MAX = 1_000_000;
const CRASH = 'CMD ["sh", "-c", "httpd -f -p 8000 -h /www & sleep 5; exit 1"]';
/** Longer than the proxy waits for a service outside an update. */
const SLOW_START = 'CMD ["sh", "-c", "sleep 15; exec httpd -f -p 8000 -h /www"]';

/** What visitors.mjs prints. */
interface Visits {
  readonly pages: number;
  readonly uploads: readonly number[];
  readonly failures: readonly string[];
}

/** Releases of new code, while visitors read and upload. Its group "releases" needs only the first day, and may follow any other chapter. */
export function releases(story: Story): void {
  /** The service with the site, which an earlier chapter may have renamed. */
  let web = "";
  let firstUpload = 0;

  const addresses = (): readonly string[] =>
    story.team.nodes.filter(({ isRunning }) => isRunning).map(({ address }) => address);
  const page = (name: string): Promise<string> =>
    story.team.laptop.run(
      `curl -f -m 30 --connect-to ::${addresses()[0]}: 'https://${DOMAIN}/${name}'`,
    );
  const webTasks = async (): Promise<readonly string[]> =>
    (await story.type(`swarm service ps -q --filter desired-state=running ${web}`))
      .trim()
      .split("\n");

  /** Runs `step` under load. Every upload that was acknowledged meanwhile must be there afterwards. */
  async function visited(step: () => Promise<unknown>): Promise<Visits> {
    const { site, laptop } = story.team;
    firstUpload += UPLOADS_MAX;
    const [program = "", ...args] = site.outside(
      process.execPath,
      path.join(import.meta.dirname, "../visitors.mjs"),
      DOMAIN,
      laptop.file("/root/root.crt"),
      String(firstUpload),
      ...addresses(),
    );
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    try {
      assert.equal((await lines.next()).value, "ready");
      await step();
    } finally {
      child.stdin.end();
    }
    const visits = JSON.parse((await lines.next()).value as string) as Visits;
    assert.ok(visits.pages > 0 && visits.uploads.length > 0, JSON.stringify(visits));
    const stored = await until("the site lists its uploads", async () => {
      const found = new Set((await page("cgi-bin/files?files")).split("\n"));
      return found.has("end") ? found : undefined;
    });
    const lost = visits.uploads.filter((n) => !stored.has(`${n}:upload ${n}`));
    assert.deepEqual(lost, [], "uploads are missing");
    return visits;
  }

  async function release(version: string): Promise<void> {
    const before = await webTasks();
    const { failures } = await visited(async () => {
      const said = await story.type(`echo ${version} >version.txt && ${story.up} --build`);
      assert.doesNotMatch(said, /stops first/);
      await until("both replicas are new", async () => {
        const now = await webTasks();
        return now.length === 2 && now.every((id) => !before.includes(id));
      });
      await until(
        `${version} is served`,
        async () => (await page("version.txt")).trim() === version,
      );
    });
    assert.deepEqual(failures, []);
  }

  describe("releases", () => {
    it("gives the site a second replica, and starts first because the worker shares the uploads", async () => {
      const names = await story.type("swarm stack services --format '{{.Name}}' shop");
      const [name = "", key = ""] = /^shop_(web|app)$/m.exec(names) ?? assert.fail(names);
      web = name;
      await story.type(`sed -i '/^  ${key}:$/a\\    scale: 2' $(find . -name compose.yaml)`);
      await story.type("echo 'COPY version.txt /www/' >>Dockerfile");
      await release("first");
      const order = `swarm service inspect --format '{{.Spec.UpdateConfig.Order}}'`;
      assert.equal(
        await story.type(`${order} ${web} ${story.database}`),
        "start-first\nstop-first\n",
      );
      await story.assertDataIsWhole();
    });

    for (let n = 1; n <= RELEASES; n++)
      it(`loses no request in release ${n}`, () => release(`v${n}`));

    it("rolls back a release that crashes after five seconds, which costs at most one replica", async () => {
      const [before, version] = [await webTasks(), await page("version.txt")];
      await story.type(`echo broken >version.txt && echo '${CRASH}' >>Dockerfile`);
      // Requests that the crashing replica has received may fail.
      await visited(async () => {
        assert.match(await story.type(`${story.up} --build`, 1), /rolled back/);
        const state = `swarm service inspect --format '{{.UpdateStatus.State}}' ${web}`;
        const isBack = async (): Promise<boolean> =>
          (await story.type(state)) === "rollback_completed\n";
        await until("the rollback is complete", isBack);
      });
      const after = await webTasks();
      assert.equal(after.length, 2);
      assert.ok(
        after.some((id) => before.includes(id)),
        "both replicas were replaced",
      );
      assert.equal(await page("version.txt"), version);
      await story.assertDataIsWhole();
    });

    it("releases the repair", async () => {
      await story.type("sed -i '$d' Dockerfile");
      await release("repaired");
      await story.assertDataIsWhole();
    });

    it("holds the requests for one replica that stops first, and starts slowly", async () => {
      const order = "deploy: { update_config: { order: stop-first } }";
      await story.type(`sed -i 's/scale: 2/${order}/' $(find . -name compose.yaml)`);
      await story.type(`echo slow >version.txt && echo '${SLOW_START}' >>Dockerfile`);
      const { failures } = await visited(async () => {
        assert.match(await story.type(`${story.up} --build`), /stops first.* its site wait/);
        assert.equal(await page("version.txt"), "slow");
      });
      assert.deepEqual(failures, []);
      await story.assertDataIsWhole();
    });
  });

  describe("after the releases", () => {
    it("still makes backups", () => story.assertAllIsWell());
  });
}
