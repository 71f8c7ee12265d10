import path from "node:path";
import type { LabImage } from "../lab.ts";
import { makeImageTar, SCRIPTS, scriptsBelow } from "./image.ts";

/** From Debian's packages `nginx-light` and `redis-server`. */
const PROGRAMS = ["/usr/sbin/nginx", "/usr/bin/redis-server"];
const SCRIPT_NAMES = ["page", "whoami", "visitor", "lookup", "resolver"];

/** {@link APP_IMAGE} with further programs of this machine. */
export function appImageWith(...programs: readonly string[]): LabImage {
  const scripts = SCRIPT_NAMES.map((name) => path.join(import.meta.dirname, `${name}.ts`));
  return {
    name: "skep-app:test",
    make: (dir) => makeImageTar(dir, { programs: [...PROGRAMS, ...programs], scripts }),
    equip: (machine, dir) => machine.copy([scriptsBelow(dir)], SCRIPTS),
  };
}

/** All parts of an application in one image: a proxy, a page, a store, and clients. */
export const APP_IMAGE: LabImage = appImageWith();
