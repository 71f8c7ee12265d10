import assert from "node:assert/strict";
import { ENGINE } from "../../lab/image.ts";
import type { Machine } from "../../lab/machine.ts";
import { REGISTRY } from "../../lab/site-services.ts";
import { useSite } from "../../lab/site.ts";

/** The properties that other suites rely on: a lab more lenient than a real site would let them pass wrongly. */
describe("a machine of the lab", function () {
  this.timeout(300_000);
  const site = useSite();
  let machine: Machine;

  before(async () => {
    machine = await site().boot("one");
  });

  it("has the chosen engine, and no unit has failed", async () => {
    assert.ok((await machine.docker.version()).Version.startsWith(`${ENGINE}.`));
    assert.equal(await machine.run("systemctl --failed --no-legend"), "");
  });

  it("resolves the registry's name through systemd-resolved, but no Internet names", async () => {
    assert.match(await machine.run("cat /etc/resolv.conf"), /^nameserver 127\.0\.0\.53$/m);
    const [address] = (await machine.run(`getent hosts ${REGISTRY.host}`)).split(" ");
    assert.equal(address, site().lan.gateway);
    assert.equal((await machine.try("getent hosts www.example.com")).code, 2);
  });

  it("pushes to the registry only after a login", async () => {
    const { host, username, password } = REGISTRY;
    await machine.run(`tar -C /usr/bin -c busybox | docker import - ${host}/busybox`);
    assert.match((await machine.try(`docker push ${host}/busybox`)).err, /no basic auth/);
    await machine.run(`echo ${password} | docker login -u ${username} --password-stdin ${host}`);
    assert.match(await machine.run(`docker push ${host}/busybox`), /digest: sha256:/);
  });

  it("keeps its disk across a power cut, but not its memory or kernel network state", async () => {
    await machine.run("touch /root/kept /run/lost && ip link add lost type bridge");
    await machine.powerOff();
    await machine.boot();
    await machine.run("test -e /root/kept && ! test -e /run/lost && ! ip link show lost");
  });
});
