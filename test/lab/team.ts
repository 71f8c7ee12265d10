/** What docs/tutorial.md asks for: a laptop with Skep's package, machines that accept its SSH key, and a domain. */
import fs from "node:fs";
import path from "node:path";
import { addRsync, makePostgresTar, postgresProgram } from "./data-lab.ts";
import { addCaddy, startPebble } from "./https.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { allowSsh } from "./ssh.ts";

export const DOMAIN = "shop.example.com";
const CERTIFICATE_S = 86_400;
const DISK_MEGABYTES = 4_000;

const IMPORT_BUSYBOX = `set -e; cd "$(mktemp -d)"; mkdir bin; cp /usr/bin/busybox bin
  for applet in sh mkdir httpd; do ln -s busybox bin/$applet; done
  tar -c . | docker import - busybox`;

/** Does what the entrypoint of the official image does. */
const startOf = (data: string): string => `data=${data}; mkdir -p $data
echo nobody:x:65534:65534::/:/bin/sh >>/etc/passwd; chmod 1777 /tmp; chown nobody $data; chmod 700 $data
[ -e $data/PG_VERSION ] || {
  su nobody -s /bin/sh -c "${postgresProgram("initdb")} -N -A trust -U postgres $data"
  echo host all all all trust >>$data/pg_hba.conf
}
exec su nobody -s /bin/sh -c "exec ${postgresProgram("postgres")} -D $data -k /tmp -h '*'"`;

export interface Team {
  readonly site: Site;
  /** It runs no engine, and its `curl` trusts the certificates in /root/root.crt. */
  readonly laptop: Machine;
  /** machine1 and so on. They have rsync, and the images `busybox`, `postgres:17`, `postgres:18` and Caddy's, but no Skep. */
  readonly nodes: readonly Machine[];
  /** Make `swarm proxy enable` use the laptop's ACME server. */
  readonly acmeFlags: string;
}

/** A new machine for a swarm whose machines are lost. It has the programs that a node needs, but no image. */
export async function addSpare(site: Site, name: string): Promise<Machine> {
  const machine = await site.add(name);
  await allowSsh(site, [machine]);
  await machine.boot();
  machine.disk.resize(DISK_MEGABYTES);
  await addRsync(machine);
  return machine;
}

async function equip(node: Machine, dir: string, postgres: string): Promise<void> {
  await addRsync(node);
  await addCaddy(node, dir);
  await node.run(IMPORT_BUSYBOX);
  await node.copy([postgres]);
  const settings = `-c 'ENV PGHOST=/tmp' -c 'STOPSIGNAL SIGINT' -c 'CMD ["sh", "-e", "/start"]'`;
  // Both have the same server, and differ only in where they keep its files.
  for (const [tag, data] of Object.entries({ 17: "data", 18: "18/docker" })) {
    node.write("/root/start", startOf(`/var/lib/postgresql/${data}`));
    await node.run(
      `cp image.tar own.tar && tar -rf own.tar start && docker import ${settings} own.tar postgres:${tag}`,
    );
  }
}

/** Adds the laptop and `count` machines to an empty site, and boots them. */
export async function setUpTeam(site: Site, count: number): Promise<Team> {
  const nodes: Machine[] = [];
  while (nodes.length < count) nodes.push(await site.add(`machine${nodes.length + 1}`));
  const laptop = await site.add("laptop");
  await allowSsh(site, site.machines);
  await Promise.all(site.machines.map((one) => one.boot()));
  for (const { disk } of site.machines) disk.resize(DISK_MEGABYTES);
  const dir = fs.mkdtempSync(path.join(site.dir, "postgres-"));
  const postgres = await makePostgresTar(dir, ["psql", "pg_dump"].map(postgresProgram));
  await Promise.all(nodes.map((node) => equip(node, site.dir, postgres)));
  const records = nodes.map(({ address }) => `${address} ${DOMAIN}\n`);
  for (const one of site.machines) fs.appendFileSync(one.file("/etc/hosts"), records.join(""));

  await laptop.run("systemctl stop docker.socket docker.service");
  const pebble = await startPebble(laptop, laptop.address, CERTIFICATE_S);
  laptop.write("/root/acme.crt", pebble.ca);
  laptop.write("/root/root.crt", pebble.root);
  laptop.write("/root/.curlrc", "cacert = /root/root.crt\nsilent\nshow-error\n");
  const acmeFlags = `--acme-directory ${pebble.directory} --acme-ca /root/acme.crt`;
  return { site, laptop, nodes, acmeFlags };
}
