/** What the clients of a manager see while its engine hangs, and when its swarmd restarts (docs/troubleshooting.md). */
import assert from "node:assert/strict";
import { SWARM_SOCKET } from "../../lab/install-skep.ts";
import { useLab } from "../../lab/lab.ts";
import { until } from "../../system/until.ts";
import { IMAGE } from "../busybox-image.ts";

const DOCKER = `docker -H unix://${SWARM_SOCKET}`;
const ENGINE_PID = "$(systemctl show --value --property MainPID docker)";
const TICKS = "sh -c 'while echo tick; do sleep 1; done'";
const STACK = `{version: "3.8", services: {one: {image: "${IMAGE}", command: sleep 999}}}`;
/** The first request waits 3 s for the engine. */
const PROMPT_S = 10;

describe("the clients of a manager", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });
  const host = () => lab.member("m1").host;

  // A stream that is left open would block the tests after it.
  this.bail(true);

  before(async () => {
    await host().run(`echo '${STACK}' >stack.yml`);
    await host().run(
      `swarm service create -d --no-resolve-image --init --name web ${IMAGE} ${TICKS}`,
    );
    await lab.settled("web", 1);
  });

  for (const signal of ["TERM", "KILL"])
    it(`fail when SIG${signal} to swarmd cuts their streams, and their next request succeeds without a retry`, async () => {
      const id = await host().run("docker ps -q --filter name=web");
      await host().run(
        `rm -f out.*; docker exec ${id} busybox dd if=/dev/zero of=/big bs=1M count=30`,
      );
      const commands = [
        `${DOCKER} exec ${id} ${TICKS}`,
        `${DOCKER} attach --no-stdin --sig-proxy=false ${id}`,
        `${DOCKER} run --rm --init ${IMAGE} ${TICKS}`,
        `${DOCKER} logs -f ${id}`,
        `${DOCKER} service logs -f web`,
        `swarm service exec web ${TICKS}`,
        "swarm service logs -f web",
        // The engine locks the container meanwhile.
        `${DOCKER} cp ${id}:/big - | { head -c 9; until [ -e out.go ]; do sleep 1; done; wc -c; }`,
      ];
      const runs = [];
      for (const [i, command] of commands.entries()) {
        runs.push(host().try(`{ ${command}; } >out.${i} </dev/null`));
        await until(`${command} has begun`, () => host().run(`test -s out.${i} && echo yes`));
      }
      await host()
        .run(`systemctl kill --kill-whom=main -s ${signal} swarmd; systemctl restart swarmd
        touch out.go; until curl -fs --unix-socket ${SWARM_SOCKET} http://localhost/_ping; do :; done
        ${DOCKER} service ls`);
      const ends = await Promise.all(runs);
      assert.deepEqual(
        commands.filter((_, i) => ends[i]?.code === 0),
        [],
      );
    });

  it("get prompt swarm responses while the engine hangs, with a note of what is missing", async () => {
    const missing = /Docker Engine.*(does not answer|hangs|unknown)/s;
    const both = (command: string, says = /^/) =>
      ["swarm", DOCKER].map(
        (cli) => [`${cli} ${command.replace("NAME", cli[0] ?? "")}`, says] as const,
      );
    const expected: readonly (readonly [string, RegExp, number?])[] = [
      ...both("node ls", /m1/),
      ...both("service ls", /web/),
      ...both("service ps web", /web\.1/),
      ...both(`service create -d --name NAME1 ${IMAGE} sleep 999`),
      ...both(`service update -d --env-add A=1 --image ${IMAGE}x NAME1`),
      ...both("stack deploy --detach -c stack.yml NAME2"),
      ...both("stack rm NAME2"),
      ...both("network create -d overlay NAME3"),
      ...both("network inspect NAME3"),
      ...both("network ls --filter scope=swarm", /ingress/),
      ...both("info", missing),
      [`${DOCKER} version`, missing],
      ["swarm version", /^/],
      ["swarm network ls", missing],
      ["swarm volume ls", missing],
      ...both("events --since 1m --until 0s", /service create/),
      [`${DOCKER} network ls`, missing, 1],
      [`${DOCKER} volume ls`, missing, 1],
      ["swarm doctor", missing, 2],
    ];
    await host().run(`kill -STOP ${ENGINE_PID}`);
    await until("the node reports it", () =>
      host().run(`timeout ${PROMPT_S} swarm node ls 2>&1 | grep hangs`),
    );
    const wrong: string[] = [];
    for (const [command, says, status = 0] of expected) {
      const { code, out, err } = await host().try(`timeout ${PROMPT_S} ${command}`);
      if (code !== status || !says.test(out + err)) wrong.push(`${command}: ${code} ${out}${err}`);
    }
    await host().run(`kill -CONT ${ENGINE_PID}`);
    assert.deepEqual(wrong, []);
  });
});
