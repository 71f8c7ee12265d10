import assert from "node:assert/strict";
import { ENGINE_MAX_MS } from "../../../../worker/network/fabric/driver.ts";
import { useLab } from "../../../lab/lab.ts";
import { OverlayLab } from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/until.ts";
import { IMAGE } from "../../busybox-image.ts";

/** Each round restarts the engine and the fabric's process. */
const ROUNDS = Number(process.env["SKEP_RESTARTS"] ?? 100);
const SERVE = ["sh", "-c", "echo hello >/tmp/index.html; exec busybox httpd -f -p 80 -h /tmp"];
const ENGINE = "systemctl reset-failed docker docker.socket; systemctl restart docker";
const KILL_FABRIC = "systemctl kill --signal=KILL skep-fabric";
/** The ways to restart both; they take turns. */
const RESTARTS = [
  `${ENGINE}; systemctl restart skep-fabric`,
  `${KILL_FABRIC}; ${ENGINE}`,
  `(${ENGINE}) & sleep 0.3; ${KILL_FABRIC}; wait`,
  `${ENGINE}; sleep 0.2; ${KILL_FABRIC}`,
];

describe("a node whose engine and fabric process restart", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0, timeoutFactor: 5 });
  const overlayLab = new OverlayLab(lab);
  const docker = (line: string, ...rest: readonly string[]): Promise<string> =>
    overlayLab.docker([...line.split(" "), ...rest]);

  /** The published port answers, and a container outside services reaches the service by name. */
  async function answers(what: string): Promise<void> {
    const { host } = lab.member("m1");
    const ask = `curl -fsS -m 2 http://${host.address}:8080/ && docker exec plain busybox timeout 2 busybox wget -qO- http://web/`;
    await until(what, async () => (await host.run(ask)) === "hello\nhello");
  }

  before(async () => {
    await docker("network create -d overlay --attachable shop");
    const service = "--name web --network shop -p 8080:80 --init --restart-delay 0s";
    await docker(`service create -d -q --no-resolve-image ${service} ${IMAGE}`, ...SERVE);
    await docker(
      `run -d --init --restart always --name plain --network shop ${IMAGE} sleep 100000`,
    );
    await answers("it answers at first");
  });

  for (const isLive of [false, true])
    it(`answers after each of ${ROUNDS / 2} rounds ${isLive ? "with" : "without"} live-restore`, async function () {
      this.timeout(ROUNDS * 60_000 + 3 * ENGINE_MAX_MS);
      const { host } = lab.member("m1");
      host.write("/etc/docker/daemon.json", JSON.stringify({ "live-restore": isLive }));
      for (let round = 0; round < ROUNDS / 2; round++) {
        // A new version of the service has no back-off: so many restarts in a row look like a crash loop.
        await docker(
          `service update -d -q --no-resolve-image --label-add round=${isLive}-${round} web`,
        );
        await host.run(RESTARTS[round % RESTARTS.length]!);
        await answers(`it answers after round ${round}`);
      }
      await until(
        "no link of an ended container is left",
        async () => {
          assert.equal(
            (await host.run("ip -n skep -oneline link show type veth")).split("\n").length,
            4,
          );
          return true;
        },
        2 * ENGINE_MAX_MS + 30_000,
      );
    });

  it("answers after a power cut, and the engine has not waited for its driver", async () => {
    const { host } = lab.member("m1");
    await host.run("sync");
    await lab.kill("m1");
    const before = host.journal("docker").length;
    await lab.boot("m1");
    await answers("it answers after the boot");
    const sinceBoot = host.journal("docker").slice(before);
    assert.match(sinceBoot, /Loading containers: done/);
    assert.doesNotMatch(sinceBoot, /unable to (?:locate|connect to) plugin/i);
  });
});
