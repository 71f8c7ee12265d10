import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { skipWhere } from "../skip-where.ts";
import { missingForMachines } from "./image.ts";
import { bareHost } from "./kernel-state.ts";
import { Lan, type LanFamilies, type LanLayout } from "./lan.ts";
import { Machine } from "./machine.ts";
import { REGISTRY, SiteServices } from "./site-services.ts";

/** Timeout for setting up and tearing down, milliseconds. */
export const HOOK_LIMIT_MS = 300_000;

export interface SiteOptions {
  readonly families?: LanFamilies | undefined;
  readonly layout?: LanLayout;
}

/** Machines on an isolated LAN that has a DNS server and a registry. */
export class Site {
  readonly machines: Machine[] = [];
  /** A directory for the files of tests, which is removed with the site. */
  readonly dir: string;
  readonly lan: Lan;
  readonly #services: SiteServices;

  private constructor(lan: Lan) {
    this.dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-site-"));
    this.lan = lan;
    this.#services = new SiteServices(this.dir, lan);
  }

  /** Creates the LAN and starts its servers. */
  static async open({ families, layout }: SiteOptions = {}): Promise<Site> {
    const site = new Site(await Lan.open("sl", families, layout));
    try {
      await site.#services.start();
    } catch (error) {
      await site.close();
      throw error;
    }
    return site;
  }

  /** Adds a machine that is still off, so that its disk can be prepared. Its engine trusts the registry. */
  async add(name: string): Promise<Machine> {
    const { lan } = this;
    const index = lan.size;
    await lan.plug();
    const machine = new Machine({ name, dir: path.join(this.dir, name), lan, index });
    this.machines.push(machine);
    machine.write(`/etc/docker/certs.d/${REGISTRY.host}/ca.crt`, this.#services.certificate);
    return machine;
  }

  /** Adds a machine and boots it. */
  async boot(name: string): Promise<Machine> {
    const machine = await this.add(name);
    await machine.boot();
    return machine;
  }

  machine(name: string): Machine {
    const found = this.machines.find((machine) => machine.name === name);
    assert.ok(found, `no machine is called ${name}`);
    return found;
  }

  /** The command line that runs a program of this machine at the LAN's gateway, as a client from outside. */
  outside(...command: readonly string[]): readonly string[] {
    return bareHost(this.lan.switch).command(...command);
  }

  /** The last lines of each machine's journal. */
  logs(): string {
    return this.machines.map((one) => `--- ${one.name}\n${one.journalTail()}\n`).join("\n");
  }

  /** Stops everything; leaves no process, mount, namespace or directory behind. */
  async close(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.scrap()));
    await this.#services.stop();
    await this.lan.close();
    fs.rmSync(this.dir, { recursive: true });
  }
}

/** Gives a suite its own site, without machines; prints their journals after a test that failed. */
export function useSite(options?: SiteOptions): () => Site {
  let site: Site | undefined;

  before(async function () {
    this.timeout(HOOK_LIMIT_MS);
    skipWhere(this, missingForMachines());
    site = await Site.open(options);
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(site?.logs() ?? "");
  });

  after(async function () {
    this.timeout(HOOK_LIMIT_MS);
    await site?.close();
  });

  return () => {
    assert.ok(site, "the site exists in tests and hooks only");
    return site;
  };
}
