import assert from "node:assert/strict";
import { until } from "../../../../system/until.ts";
import type { Story } from "../story.ts";
import { pageOf, visited } from "../visited.ts";

const RELEASES = Number(process.env["SKEP_RELEASES"] ?? 20);
const CRASH = 'CMD ["sh", "-c", "httpd -f -p 8000 -h /www & sleep 5; exit 1"]';
/** Longer than the proxy waits for a service outside an update. */
const SLOW_START = 'CMD ["sh", "-c", "sleep 15; exec httpd -f -p 8000 -h /www"]';

/** Releases of new code, while visitors read and upload. Its group "releases" needs only the first day, and may follow any other chapter. */
export function releases(story: Story): void {
  /** The service with the site, which an earlier chapter may have renamed. */
  let web = "";

  const page = (name: string): Promise<string> => pageOf(story, name);
  const webTasks = async (): Promise<readonly string[]> =>
    (await story.type(`swarm service ps -q --filter desired-state=running ${web}`))
      .trim()
      .split("\n");

  async function release(version: string): Promise<void> {
    const before = await webTasks();
    const { failures } = await visited(story, async () => {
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
      // A service stops first as long as it may write to a file of the project.
      await story.type("sed -i 's,:/www/motd.txt$,&:ro,' $(find . -name compose.yaml)");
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
      await visited(story, async () => {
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
      const { failures } = await visited(story, async () => {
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
