import assert from "node:assert/strict";
import { useLab } from "../../lab/lab.ts";
import { OverlayLab } from "../../lab/overlay-lab.ts";
import { until } from "../../system/cluster.ts";
import { IMAGE } from "../busybox-image.ts";

const SLEEP = [IMAGE, "sleep", "1000"];
const FIXED = "10.9.0.77";

/** Name resolution in one container for the tasks and containers on the overlays `shop` and `back`. */
describe("the names of tasks and containers", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 1, workers: 0 });
  const overlayLab = new OverlayLab(lab);
  const docker = (line: string, ...rest: readonly string[]): Promise<string> =>
    overlayLab.docker([...line.split(" "), ...rest]);
  const serve = (options: string, ...command: readonly string[]): Promise<string> =>
    docker(
      `service create -d -q --no-resolve-image --stop-grace-period 0s --restart-delay 0s ${options}`,
      ...command,
    );
  const addressOf = (container: string, network = "shop"): Promise<string> =>
    docker("inspect -f", `{{.NetworkSettings.Networks.${network}.IPAddress}}`, container);

  async function lookup(name: string, from = "asker"): Promise<readonly string[]> {
    const said = await docker(`exec ${from} sh -c`, `busybox nslookup -type=a ${name}. || true`);
    return [...said.matchAll(/^Address: ([\d.]+)$/gm)].map(([, address = ""]) => address);
  }

  /** Waits until each of the names resolves to exactly these addresses. */
  async function lead(names: readonly string[], ...addresses: readonly string[]): Promise<void> {
    const leads = (name: string): Promise<boolean> =>
      until(`${name} leads to [${addresses.join()}]`, async () => {
        assert.deepEqual(await lookup(name), addresses);
        return true;
      });
    await Promise.all(names.map(leads));
  }

  before(async () => {
    await docker("network create -d overlay --attachable --subnet 10.9.0.0/24 shop");
    await docker("network create -d overlay --attachable back");
    await docker("run -d --name asker --network shop", ...SLEEP);
  });

  it("include host names before a task is healthy, and short ids", async () => {
    const options = "--network shop --hostname {{.Service.Name}}-{{.Task.Slot}}";
    await serve(`--name peer ${options} --health-cmd false --health-start-period 1h`, ...SLEEP);
    await serve(`--name bare ${options} --label skep.runtime=process process sleep 1000`);
    for (const name of ["peer-1", "bare-1"])
      await until(`${name} is known`, async () => (await lookup(name)).length === 1);
    await serve("--name app --network shop", ...SLEEP);
    const [{ id } = assert.fail()] = await overlayLab.containers("app", 1);
    await lead([await docker(`exec ${id} busybox hostname`)], await addressOf(id));
    await overlayLab.remove("peer", "bare", "app");
  });

  it("follow a container's stop, start, rename and disconnection", async () => {
    const options = "--name plain --hostname host --network shop --network-alias alias";
    const id = (await docker(`run -d ${options}`, ...SLEEP)).slice(0, 12);
    const address = await addressOf(id);
    const others = ["host", "alias", id];
    await lead(["plain", ...others], address);
    await docker("stop -t 0 plain");
    await lead(["plain", ...others]);
    const manager = await lab.cluster.manager();
    const report = JSON.stringify(await manager.get("/skep/v1/nodes/self/networks"));
    assert.ok(!report.includes(address), report);
    await docker("start plain");
    await lead(["plain", ...others], address);
    await docker("rename plain other");
    await lead(["other", ...others], address);
    await lead(["plain"]);
    await docker("network disconnect shop other");
    await lead(["other", ...others]);
    await docker("network connect --alias late shop other");
    await lead(["other", "late", "host", id], await addressOf(id));
    await docker("rm -f other");
  });

  it("resolve to the successor of a container with a fixed address, on both of its networks", async () => {
    await serve("--name db --network back", ...SLEEP);
    const create = async (name: string): Promise<string> => {
      const id = await docker(`create --name ${name} --network shop --ip ${FIXED}`, ...SLEEP);
      await docker(`network connect back ${name}`);
      return id.slice(0, 12);
    };
    const old = await create("fixed");
    await docker("start fixed");
    // The steps of Compose.
    const next = await create("next");
    await assert.rejects(docker("start next"), /already in use/i);
    await lead(["fixed", old], FIXED);
    for (const step of ["stop -t 0 fixed", "rm fixed", "rename next fixed", "start fixed"])
      await docker(step);
    await lead(["fixed", next], FIXED);
    await lead(["next", old]);
    for (const name of ["db", "asker"]) assert.equal((await lookup(name, "fixed")).length, 1, name);
    const network = await docker("network inspect -f {{.Id}} shop");
    assert.equal(
      await docker("inspect -f {{.NetworkSettings.Networks.shop.NetworkID}} fixed"),
      network,
    );
    assert.equal(
      await docker(`ps --filter network=${network} --format {{.Names}}`),
      "fixed\nasker",
    );
    // The other container stays, and only the new one has events.
    await docker("stop -t 0 fixed");
    await docker(`run -d --name second --network shop --ip ${FIXED}`, ...SLEEP);
    await lead(["second"], FIXED);
    await docker("rm -f fixed second");
    await docker(`run -d --name third --network shop --ip ${FIXED}`, ...SLEEP);
    await lead(["third"], FIXED);
    await docker("rm -f third");
    await overlayLab.remove("db");
  });

  it("include an alias added to a created container on a network that it has already joined", async () => {
    await docker(`create --name made --network shop --ip ${FIXED}`, ...SLEEP);
    await docker(`network connect --alias first --ip ${FIXED} shop made`);
    await docker("start made");
    await lead(["made", "first"], FIXED);
    await docker("stop -t 0 made");
    await docker("network connect --alias second shop made");
    await docker("start made");
    await lead(["made", "second"], await addressOf("made"));
    await lead(["first"]);
    await docker("rm -f made");
  });

  it("are removed with their network, which only running containers keep in use", async () => {
    await docker("network create -d overlay --attachable brief");
    await docker(`run --name ended --network brief ${IMAGE} true`);
    await docker("run -d --name busy --network brief", ...SLEEP);
    await assert.rejects(docker("network rm brief"), /in use by task \w+: container busy runs/);
    await docker("rm -f busy");
    await docker("network rm brief");
    await until("the engine has no network brief", async () => {
      const networks = await lab.member("m1").host.docker.listNetworks();
      return !networks.some(({ Name }) => Name === "brief");
    });
    await docker("rm ended");
  });

  it("resolve to the replacement of a task whose container was disconnected", async () => {
    await serve("--name web --network shop --network back", ...SLEEP);
    const { host } = lab.member("m1");
    const ways = {
      shop: (id: string) => docker(`network disconnect shop ${id}`),
      back: (id: string) => host.docker.getNetwork("back").disconnect({ Container: id }),
    };
    for (const [network, disconnect] of Object.entries(ways)) {
      const [{ id } = assert.fail()] = await overlayLab.containers("web", 1);
      await disconnect(id);
      await until("the task has failed", async () => {
        const tasks = await docker("service ps --no-trunc web");
        assert.match(tasks, new RegExp(`Failed.*disconnected from network ${network};`));
        return true;
      });
      const [next = assert.fail()] = await overlayLab.containers("web", 1);
      await lead(["tasks.web"], await addressOf(next.id));
    }
  });
});
