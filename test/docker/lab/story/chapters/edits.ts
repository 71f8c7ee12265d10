import assert from "node:assert/strict";
import { until } from "../../../../system/until.ts";
import { PROJECT, type Story } from "../story.ts";

/** Ordinary edits and accidents of the days after. */
export function edits(story: Story): void {
  /** Runs a deployment that must be refused for this reason, and must leave every task running. */
  async function assertRefused(reason: RegExp): Promise<void> {
    const before = await story.tasks();
    assert.match(await story.type(story.up, 1), reason);
    assert.equal(await story.tasks(), before);
    assert.deepEqual((await story.type("swarm stack ls --format '{{.Name}}'")).split("\n"), [
      "shop",
      "",
    ]);
  }

  async function rename(from: string, to: string): Promise<void> {
    await story.type(`sed -i 's/\\b${from}\\b/${to}/' $(find . -name compose.yaml)`);
    await assertRefused(new RegExp(`shop_${to} seems to be its new name`));
    await story.type(`${story.up} --remove-orphans`);
    if (story.database === `shop_${from}`) story.database = `shop_${to}`;
  }

  /** The one release that all services have. */
  async function release(): Promise<string> {
    const env = "--format '{{.Spec.TaskTemplate.ContainerSpec.Env}}'";
    const specs = await story.type(`swarm service inspect ${env} $(swarm stack services -q shop)`);
    const [first = "", ...others] = specs.match(/(?<=RELEASE=)\d+/g) ?? [];
    assert.deepEqual(others, [first, first, first]);
    return first;
  }

  describe("edits", () => {
    it("renames db to postgres, which can return to a set from before", async () => {
      await rename("db", "postgres");
      await story.assertDataIsWhole();
      assert.match(
        await story.type("swarm backup restore shop_postgres"),
        /from backup shop_db\.1\//,
      );
      story.customer.giveUp("rows", story.backedUp);
      await story.assertAllIsWell();
    });

    it("renames the database's directory", async () => {
      const { directory } = story;
      await story.type(
        `mv ${directory} pgdata && sed -i 's|/${directory}:|/pgdata:|' compose.yaml`,
      );
      await assertRefused(/instead of its data in the volume shop_dir\.data/);
      await story.type(`${story.up} --data keep`);
      await story.assertAllIsWell();
    });

    it("renames the folder", async () => {
      await story.type(`mv ${story.folder} /root/store`);
      story.folder = "/root/store";
      await assertRefused(/write "name: shop" into the Compose file/);
      await story.type("sed -i '1i name: shop' compose.yaml");
      await story.assertUpChangesNothing();
      await story.assertAllIsWell();
    });

    it("moves the Compose file", async () => {
      await story.type("mkdir deploy && mv compose.yaml deploy");
      await story.type("sed -i 's|- \\./|- ../|; s|build: \\.|build: ..|' deploy/compose.yaml");
      story.up = "swarm up -f deploy/compose.yaml";
      await story.type(story.up);
      await story.assertAllIsWell();
    });

    it("renames web, which has the site", async () => {
      await rename("web", "app");
      await story.assertAllIsWell("shop_app");
    });

    it("removes the stack, and deploys it from a fresh clone", async () => {
      await story.type("swarm stack rm shop");
      await story.type("mkdir /root/clone && tar -c --exclude pgdata . | tar -xC /root/clone");
      story.folder = "/root/clone";
      await story.type(story.up);
      await story.assertAllIsWell(PROJECT);
    });

    it("kills swarm up as soon as it has written, and runs it again", async () => {
      const watch = "{ grep -m 1 'Updating service' && kill -KILL $(cat /tmp/pid); }";
      const killed = `sh -c 'echo $$ >/tmp/pid; RELEASE=2 exec ${story.up}' 2>&1 | ${watch}`;
      await story.type(killed, 137);
      assert.match(await release(), /^[12]$/);
      await story.type(`RELEASE=2 ${story.up}`);
      assert.equal(await release(), "2");
      await story.assertAllIsWell();
    });

    it("runs swarm up twice at once", async () => {
      const runs = await Promise.all([3, 4].map((n) => story.attempt(`RELEASE=${n} ${story.up}`)));
      const winner = runs[Number(await release()) - 3];
      assert.equal(winner?.code, 0, "the release that runs is that of a command that succeeded");
      story.up = `RELEASE=${await release()} ${story.up}`;
      await story.assertAllIsWell();
    });

    it("leaves the doctor no warning", async () => {
      await until("the doctor has no warning", async () => {
        const warnings = (await story.findings())
          .filter(({ Level }) => Level === "warning" || Level === "broken")
          .map(({ Cause, Evidence }) => `${Cause}: ${Evidence}`);
        assert.deepEqual(warnings, []);
        return true;
      });
    });
  });
}
