import assert from "node:assert/strict";
import { blockWith, ROOT } from "../../../../docs/blocks.ts";
import { assertHasExcerpt } from "../../../../docs/example.ts";
import { useTerminals } from "../../../../docs/terminal.ts";
import { until } from "../../../../system/until.ts";
import { PROJECT, type Story } from "../story.ts";

const PAGE = "docs/deploying.md";

/** The targets that projects usually have, as they were written for Compose. */
const MAKEFILE = `COMPOSE = docker compose
check: ; $(COMPOSE) config -q
build: ; $(COMPOSE) build
pull: ; $(COMPOSE) pull --ignore-buildable --ignore-pull-failures
up: ; $(COMPOSE) up -d --remove-orphans
ps: ; $(COMPOSE) ps
logs: ; $(COMPOSE) logs --tail=20 --no-color db
migrate: ; $(COMPOSE) run --rm migrate
shell: ; echo 'echo in $$PGHOST' | $(COMPOSE) exec -T web sh
dump: ; $(COMPOSE) exec -T db pg_dump -U postgres postgres >/tmp/made.sql
motd: ; $(COMPOSE) cp web:/www/motd.txt /tmp/motd.txt
restart: ; $(COMPOSE) restart worker
stop: ; $(COMPOSE) stop
start: ; $(COMPOSE) start
down: ; $(COMPOSE) down --remove-orphans
`;

/** The daily commands of the guide to deploying, while the customer keeps writing. */
export function daily(story: Story): void {
  /** Types each line of the only example with these words. Resolves to what they have printed. */
  async function follow(words: string): Promise<readonly string[]> {
    const said: string[] = [];
    for (const line of blockWith(PAGE, words).text.split("\n")) said.push(await story.type(line));
    return said;
  }
  const running = (): Promise<string> =>
    story.type("swarm compose ps --services --status running | sort | xargs");
  const release = (): Promise<string> => story.type("swarm exec web cat /release");

  describe("daily work", () => {
    const openTerminal = useTerminals();

    it("looks at the project", async () => {
      const said = await follow("compose ps");
      assertHasExcerpt(said.join(""), blockWith(PAGE, "compose ps").output ?? "");
      assert.match(await story.type("swarm service ps web"), /shop_web\.1/);
    });

    it("opens a shell", async () => {
      const line = blockWith(PAGE, "swarm exec web sh").text;
      const shell = openTerminal(story.team.laptop, `cd ${story.folder} && ${line}`);
      await shell.shows(/# $/);
      shell.type("test -t 0 && echo $PGUSER@$PGHOST; exit");
      assert.match(await shell.succeeds(), /^postgres@db$/m);
    });

    it("takes a dump out, and loads it", async () => {
      const { rows } = story.customer.mark();
      await follow("create database trial");
      const count = "swarm exec db psql -U postgres -Atc 'select count(*) from orders' trial";
      assert.ok(Number(await story.type(count)) >= rows && rows > 0);
    });

    it("runs a one-off command on the uploads, and copies its file out and in", async () => {
      await follow("compose run");
      await follow("swarm cp");
      assert.equal(await story.type("swarm exec worker cat /uploads/again.txt"), "done\n");
      await story.assertDataIsWhole();
    });

    it("stops the worker, which stays stopped through a restart of every swarmd", async () => {
      const [stop = "", start = ""] = blockWith(PAGE, "swarm start").text.split("\n");
      await story.type(stop);
      for (const node of story.team.nodes) await node.run("systemctl restart swarmd");
      await until("the swarm answers", async () => (await running()) === "db web\n");
      assert.doesNotMatch(
        JSON.stringify((await story.findings()).filter(({ Level }) => Level === "broken")),
        /shop_worker/,
      );
      await story.type(start);
      await story.assertAllIsWell();
    });

    it("runs staging beside production, and deletes only its volumes", async () => {
      const before = await story.tasks();
      await story.type("echo RELEASE=99 >staging.env");
      await story.postgres.withSecondServer(async () => {
        const [, said] = await follow("staging.env");
        assert.equal(said, "99\n");
        await story.type(`${blockWith(PAGE, "staging down").text} --yes`);
      });
      assert.doesNotMatch(await story.type("swarm volume ls -q"), /staging_uploads/);
      assert.equal(await story.tasks(), before);
      await story.assertAllIsWell();
    });

    it("moves to a new major version of PostgreSQL, and back, and on again", async () => {
      await follow("stop web worker");
      const [image = "", , mount = ""] = blockWith(PAGE, "postgres:18").text.split("\n").slice(2);
      await story.type(
        `mkdir data18 && sed -i.17 's|.*image: postgres:17|${image}|; s|.*\\./data:.*|${mount}|' compose.yaml`,
      );
      story.directory = "data18";
      const counted = (await follow("--data leave db")).at(-1);
      const [deploy = "", , count = ""] = blockWith(PAGE, "--data leave db").text.split("\n");
      const swap =
        "mv compose.yaml other && mv compose.yaml.17 compose.yaml && mv other compose.yaml.17";
      for (const directory of ["/var/lib/postgresql/data", "/var/lib/postgresql/18/docker"]) {
        await story.type(`${swap} && ${deploy}`);
        const where = "swarm exec db psql -U postgres -Atc 'show data_directory'";
        assert.equal(await story.type(where), `${directory}\n`);
        assert.equal(await story.type(count), counted);
      }
      await story.type("rm compose.yaml.17");
      await story.type(story.up);
      await story.assertAllIsWell();
    });

    it("deploys new code from CI, and from Git", async () => {
      await story.type(
        "swarm access open && swarm token create ci --role admin 2>/dev/null >/root/token",
      );
      const job = "export SWARM_ACCESS_TOKEN=$(cat /root/token) HOME=/root/job";
      const commit = (n: number): Promise<string> =>
        story.type(
          `echo 'RUN echo ${n} >/release' >>Dockerfile && git add Dockerfile compose.yaml cgi-bin *.sh motd.txt && ` +
            "git -c user.name=a -c user.email=a@example.com commit -qm change",
        );
      await story.type("git init -q -b main");
      await commit(1);
      const [, deploy = ""] = blockWith("docs/ci.md", "--build").text.split("\n");
      await story.type(
        `git clone -q . /root/checkout && cd /root/checkout && ${job} && ${deploy.replace("demo", "shop")}`,
      );
      assert.equal(await release(), "1\n");
      await commit(2);
      await story.team.laptop.copy([`${ROOT}/contrib/git/skep-follow-git`], "/usr/local/bin");
      const settings = `SKEP_COMMAND=up REPOSITORY=${story.folder} STATE_DIRECTORY=/root/follower`;
      await story.type(`${job} && ${settings} skep-follow-git shop`);
      assert.equal(await release(), "2\n");
      await story.type(`rm -r .git && ${story.up}`);
      await story.assertAllIsWell();
    });

    it("uses a Makefile that was written for Compose", async () => {
      story.team.laptop.write(
        "/root/Makefile",
        MAKEFILE.replace("docker compose", "swarm compose"),
      );
      const make = (targets: string): Promise<string> =>
        story.type(`make -f /root/Makefile ${targets}`);
      assert.match(await make("check build pull up ps logs migrate shell"), /^in db$/m);
      await make("dump motd restart stop");
      assert.equal(await running(), "\n");
      await story.type("grep -q orders /tmp/made.sql && cmp motd.txt /tmp/motd.txt");
      await make("start");
      await story.assertDataIsWhole();
      await make("down up");
      await story.assertAllIsWell(PROJECT);
    });
  });
}
