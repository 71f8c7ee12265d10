import assert from "node:assert/strict";
import fs from "node:fs";
import { addImage, LAN } from "../../docs/setting.ts";
import { eventually } from "../../fakes/eventually.ts";
import type { Machine } from "../../lab/machine.ts";
import { buildServerPackage } from "../../lab/server-package.ts";
import { useSite } from "../../lab/site.ts";
import { allowSsh } from "../../lab/ssh.ts";

const OVERRIDE = "/etc/systemd/system/docker.service.d/private.conf";
const RESTART = "systemctl daemon-reload && systemctl reset-failed && systemctl restart docker";
const PRIVATE = /the Docker Engine runs in a private mount namespace/;
const FINDING = new RegExp(`on node machine2, ${PRIVATE.source}`);
const WAIT_MS = 60_000;

/** Keeps dpkg busy until some seconds after Skep's package has arrived. */
const HOLD_DPKG = `mkdir -p /tmp/slow/DEBIAN && cd /tmp/slow &&
  printf 'Package: slow\\nVersion: 1\\nArchitecture: all\\nMaintainer: none\\nDescription: slow\\n' >DEBIAN/control &&
  printf '#!/bin/sh\\ntouch /tmp/held\\nuntil [ -e /usr/local/lib/skep.incoming/usr ]; do sleep 0.1; done; sleep 20\\n' >DEBIAN/postinst &&
  chmod 755 . DEBIAN DEBIAN/postinst && dpkg-deb --build . /tmp/slow.deb &&
  systemd-run dpkg --install /tmp/slow.deb && until [ -e /tmp/held ]; do sleep 0.1; done`;

describe("a host with an unusual configuration", function () {
  this.timeout(300_000);
  const site = useSite(LAN);
  const manager = (): Machine => site().machine("machine1");
  const host = (): Machine => site().machine("machine2");
  const hideMounts = (): Promise<string> =>
    host().run(
      `mkdir -p $(dirname ${OVERRIDE}) && printf '[Service]\\nPrivateMounts=yes\\n' >${OVERRIDE} && ${RESTART}`,
    );
  const showMounts = (): Promise<string> => host().run(`rm ${OVERRIDE} && ${RESTART}`);
  const doctor = async (): Promise<string> => (await manager().try("swarm doctor")).out;
  const ON_HOST = "--no-resolve-image --init --constraint node.hostname==machine2";

  before(async () => {
    for (const n of [1, 2]) await site().add(`machine${n}`);
    await allowSsh(site(), site().machines);
    await manager().copy([buildServerPackage(site().dir, "deb")]);
    fs.copyFileSync("/usr/bin/tcsh", host().file("/usr/bin/tcsh"));
    host().write("/root/.tcshrc", "echo Welcome; echo -n no newline\n");
    // Any bash that is started below sshd reads it.
    host().write("/root/.bashrc", "echo Welcome\n");
    host().write("/etc/docker/daemon.json", '{ "userns-remap": "default" }');
    await Promise.all(site().machines.map((one) => one.boot()));
    await addImage(host(), "nginx:1.26");
    await host().run("usermod --shell /usr/bin/tcsh root");
    await manager().run("dpkg --install skep_*.deb && swarm init --advertise-addr 10.0.0.1");
  });

  it("is refused by node add and migrate plan while its engine has private mounts", async () => {
    await hideMounts();
    const added = await manager().try("swarm node add 10.0.0.2");
    assert.equal(added.code, 1);
    assert.match(added.err, PRIVATE);
    await host().run("docker swarm init --advertise-addr 10.0.0.2");
    const planned = await manager().try("swarm migrate plan --from 10.0.0.2");
    assert.notEqual(planned.code, 0);
    assert.match(planned.out + planned.err, PRIVATE);
    await host().run("docker swarm leave --force");
    await showMounts();
  });

  it("is added although tcsh prints a greeting and dpkg is busy", async () => {
    await host().run(HOLD_DPKG);
    const { code, out, err } = await manager().try("swarm node add --package skep_*.deb 10.0.0.2");
    assert.equal(code, 0, err);
    assert.match(out + err, /waiting up to \d+ s for dpkg: .* locked by /);
    assert.equal(
      await manager().run("swarm -H ssh://10.0.0.2 info --format '{{.Name}}'"),
      "machine2",
    );
    assert.match(await manager().run("swarm upgrade --package skep_*.deb"), /^Nodes upgraded: 0$/m);
    assert.doesNotMatch(await doctor(), PRIVATE);
  });

  it("sets the correct owners of secrets with userns-remap", async () => {
    const secret = "--secret source=key,uid=70,gid=71,mode=0400 --user 70";
    await manager().run(`echo value | swarm secret create key - &&
      swarm service create --name app ${ON_HOST} ${secret} --entrypoint busybox nginx:1.26 sleep 1000`);
    const inside = (command: string) =>
      manager().run(`swarm service exec app busybox ${command} /run/secrets/key`);
    assert.deepEqual(
      [await inside("stat -c %u:%g:%a"), await inside("cat")],
      ["70:71:400", "value"],
    );
  });

  it("has a finding and rejects overlay tasks while its engine has private mounts", async () => {
    await hideMounts();
    await eventually("the doctor names it", async () => FINDING.test(await doctor()), WAIT_MS);
    assert.match((await manager().try("swarm network doctor machine2")).out, PRIVATE);
    await manager().run(`swarm network create -d overlay back &&
      swarm service create --detach --name web --network back ${ON_HOST} --entrypoint busybox nginx:1.26 sleep 1000`);
    const tasks = (): Promise<string> => manager().run("swarm service ps --no-trunc web");
    await eventually("its task says why", async () => PRIVATE.test(await tasks()), WAIT_MS);
    await showMounts();
    await eventually("the finding has ended", async () => !FINDING.test(await doctor()), WAIT_MS);
    await eventually("the task runs", async () => /Running +Running/.test(await tasks()), WAIT_MS);
  });
});
