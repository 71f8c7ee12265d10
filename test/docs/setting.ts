/** The prerequisites of the examples: machines with Skep, images, programs and certificates. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { attempts } from "../fakes/attempts.ts";
import type { Machine } from "../lab/machine.ts";
import type { Site, SiteOptions } from "../lab/site.ts";
import { ROOT } from "./blocks.ts";

/** The LAN of the documents: the first machine is 10.0.0.1. It has no Internet access. */
export const LAN: SiteOptions = { layout: { subnet: "10.0.0", gateway: 254, firstHost: 1 } };
/** Timeout of a test or hook, milliseconds. */
export const TEST_LIMIT_MS = 300_000;
/** Timeout and interval for repeating a command, milliseconds. */
const REPEAT_MAX_MS = 60_000;
const REPEAT_MS = 200;

/** Answers every request on `PORT`, or else on `OWN_PORT` or any port, after `DELAY_MS`. */
const SERVER = `const { ANSWER, DELAY_MS, OWN_PORT, PORT } = process.env;
const server = require("node:http").createServer((_, reply) => reply.end(ANSWER));
setTimeout(() => server.listen(PORT ?? OWN_PORT ?? 0, () => console.log("server.js listens")), Number(DELAY_MS ?? 0));
`;

/** Where a machine sees the built checkout, read-only. Installing the package would take longer than most examples. */
export const CHECKOUT = "/opt/skep";
const PROGRAMS = { swarm: "dist/cli/main.js", swarmd: "dist/node/main.js" } as const;

/** Adds a machine that has `swarm`, `swarmd` and /srv/server.js. It is still off. */
export async function addMachine(site: Site, name: string): Promise<Machine> {
  const machine = await site.add(name);
  machine.share(ROOT, CHECKOUT);
  for (const [program, file] of Object.entries(PROGRAMS))
    fs.symlinkSync(`${CHECKOUT}/${file}`, machine.file(`/usr/local/bin/${program}`));
  machine.write("/srv/server.js", SERVER);
  return machine;
}

/** Adds such a machine and boots it. No swarmd runs yet. */
export async function bootMachine(site: Site, name: string): Promise<Machine> {
  const machine = await addMachine(site, name);
  await machine.boot();
  return machine;
}

/** How a stand-in for an image behaves. */
export interface StandIn {
  /** @default 80 */
  readonly ports?: readonly number[];
  /** Seconds before it listens. @default 0 */
  readonly delay?: number;
}

/** Gives a machine's engine a small image of that name, which logs its name and answers HTTP requests with it. */
export async function addImage(
  machine: Machine,
  name: string,
  { ports = [80], delay = 0 }: StandIn = {},
): Promise<void> {
  const serve = ports.map((port) => `httpd -p ${port} -h /www`).join("; ");
  const script = `trap exit TERM; echo ${name} starts; sleep ${delay}; ${serve}; sleep 86400 & wait`;
  await machine.run(`set -e; cd "$(mktemp -d)"; mkdir bin www; cp /usr/bin/busybox bin
    for applet in sh ls cat sleep httpd wget ip; do ln -s busybox bin/$applet; done
    echo ${name} >www/index.html
    tar -c . | docker import --change 'CMD ${JSON.stringify(["sh", "-c", script])}' - ${name}`);
}

/** Creates client certificates with the CA in /root, each as NAME.pem and NAME-key.pem. */
export async function addCertificates(
  machine: Machine,
  subjects: Readonly<Record<string, string>>,
): Promise<void> {
  const request = "openssl req -x509 -utf8 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
  const signed = "-CA ca.pem -CAkey ca-key.pem -addext basicConstraints=CA:false";
  const leaves = Object.entries(subjects).map(
    ([name, subject]) =>
      `${request} ${signed} -subj '${subject}' -keyout ${name}-key.pem -out ${name}.pem`,
  );
  await machine.run(leaves.join(" && "));
}

/** Repeats a command until it succeeds with output that matches; resolves to that output. */
export async function untilPrints(
  machine: Machine,
  command: string,
  pattern: RegExp,
  withinMs = REPEAT_MAX_MS,
): Promise<string> {
  let last = "";
  for await (const _ of attempts(withinMs, REPEAT_MS)) {
    const { code, out, err } = await machine.try(command);
    if (code === 0 && pattern.test(out.trimEnd())) return out.trimEnd();
    last = out + err;
  }
  assert.fail(`${command}\ndid not print ${pattern}:\n${last}`);
}

/** Waits until exactly `count` tasks of a service run. */
export async function untilRunning(
  machine: Machine,
  service: string,
  count: number,
): Promise<void> {
  const list = `swarm service ls --format '{{.Name}} {{.Replicas}}'`;
  await untilPrints(machine, list, new RegExp(`^${service} ${count}/${count}$`, "m"));
}

/** Creates a service that an example needs, and waits until its tasks run. */
export async function addService(
  machine: Machine,
  name: string,
  replicas: number,
  rest: string,
): Promise<void> {
  await machine.run(`swarm service create --detach --name ${name} --replicas ${replicas} ${rest}`);
  await untilRunning(machine, name, replicas);
}

/** Removes all services of the machine's swarm. */
export async function removeServices(machine: Machine): Promise<void> {
  await machine.run("swarm service ls --quiet | xargs --no-run-if-empty swarm service rm");
}

/** The command that fetches a page, and fails on an error status. */
export const get = (url: string): string =>
  `curl --silent --show-error --fail --max-time 70 ${url}`;
