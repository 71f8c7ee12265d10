/** The servers that a LAN of machines has at its gateway: dnsmasq, and a registry with TLS and passwords. */
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { eventually } from "../fakes/eventually.ts";
import type { Lan } from "./lan.ts";

/** The registry's DNS name, which is the first part of its images' names, and its only user. */
export const REGISTRY = {
  host: "registry.example.com",
  username: "deploy",
  password: "lab-password",
};

/** The running servers. They listen in the switch's network namespace only. */
export class SiteServices {
  readonly #dir: string;
  readonly #lan: Lan;
  readonly #servers: ChildProcess[] = [];

  /** Their files go into `dir`. */
  constructor(dir: string, lan: Lan) {
    this.#dir = dir;
    this.#lan = lan;
  }

  /** The registry's self-signed certificate, as PEM. */
  get certificate(): string {
    return fs.readFileSync(this.#file("registry.crt"), "utf8");
  }

  /** Resolves when both accept requests. */
  async start(): Promise<void> {
    await Promise.all([this.#startDns(), this.#startRegistry()]);
  }

  async stop(): Promise<void> {
    for (const server of this.#servers.splice(0)) {
      if (server.exitCode !== null || server.signalCode !== null) continue;
      server.kill("SIGKILL");
      await once(server, "exit");
    }
  }

  /** It knows the registry's name, and answers NXDOMAIN to all others, so that nothing waits for the Internet. */
  #startDns(): Promise<void> {
    return this.#serve("dnsmasq", /started, version/, [
      "--no-daemon",
      "--conf-file=/dev/null",
      "--no-resolv",
      "--no-hosts",
      `--host-record=${REGISTRY.host},${this.#lan.gateway}`,
      "--local=/#/",
    ]);
  }

  #startRegistry(): Promise<void> {
    const [key, certificate] = [this.#file("registry.key"), this.#file("registry.crt")];
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split(" ");
    const names = ["-subj", "/CN=registry", "-addext", `subjectAltName=DNS:${REGISTRY.host}`];
    const outputs = ["-keyout", key, "-out", certificate];
    execFileSync("openssl", [...request, ...names, ...outputs], { stdio: "pipe" });
    const users = this.#file("registry.users");
    const addUser = ["-ciB", users, REGISTRY.username];
    execFileSync("htpasswd", addUser, { input: REGISTRY.password, stdio: "pipe" });
    const config = {
      version: 0.1,
      storage: { filesystem: { rootdirectory: this.#file("registry") } },
      auth: { htpasswd: { realm: "lab", path: users } },
      http: { addr: ":443", tls: { certificate, key } },
    };
    fs.writeFileSync(this.#file("registry.yml"), JSON.stringify(config));
    return this.#serve("docker-registry", /listening on/, ["serve", this.#file("registry.yml")]);
  }

  /** Starts a server; resolves when its log matches `ready`. */
  async #serve(program: string, ready: RegExp, args: readonly string[]): Promise<void> {
    const log = this.#file(`${program}.log`);
    const output = fs.openSync(log, "w");
    const enter = `--net=/run/netns/${this.#lan.switch}`;
    const server = spawn("nsenter", [enter, program, ...args], {
      stdio: ["ignore", output, output],
    });
    fs.closeSync(output);
    this.#servers.push(server);
    await eventually(`${program} has started`, () => {
      const text = fs.readFileSync(log, "utf8");
      if (server.exitCode !== null) throw new Error(`${program} has exited: ${text}`);
      return ready.test(text);
    });
  }

  #file(name: string): string {
    return path.join(this.#dir, name);
  }
}
