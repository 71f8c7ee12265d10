import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { messageOf, SwarmError } from "../../lib/errors.ts";

/** Directories with specifications of the Container Device Interface, by default; later ones take precedence. */
export const CDI_DIRS = ["/etc/cdi", "/var/run/cdi"];

/** A program that a container runtime runs while it creates a container. */
export interface CdiHook {
  readonly hookName: string;
  readonly path: string;
}

interface ContainerEdits {
  readonly env?: readonly string[];
  readonly deviceNodes?: readonly {
    readonly path: string;
    readonly hostPath?: string;
    readonly permissions?: string;
  }[];
  readonly mounts?: readonly {
    readonly hostPath: string;
    readonly containerPath: string;
    readonly options?: readonly string[];
  }[];
  readonly hooks?: readonly CdiHook[];
  readonly additionalGids?: readonly number[];
}

interface CdiSpec {
  readonly kind: string;
  readonly containerEdits?: ContainerEdits;
  readonly devices: readonly { readonly name: string; readonly containerEdits?: ContainerEdits }[];
}

/** Edits by the devices' full names. */
export type CdiDevices = ReadonlyMap<string, readonly ContainerEdits[]>;

/** File names that count as specifications, as in CDI's own library. */
const SPEC_FILE = /\.(json|yaml)$/;

export interface CdiSpecs {
  readonly devices: CdiDevices;
  /** Why existing files and directories could not be read; each text names its path. */
  readonly unreadable: readonly string[];
}

/**
 * Reads the devices that this node's CDI specifications describe. A file that is not a valid specification is
 * skipped, as it may just be being written.
 */
export function readCdi(dirs: readonly string[]): CdiSpecs {
  const devices = new Map<string, readonly ContainerEdits[]>();
  const unreadable: string[] = [];
  /** These files are maintained by others; one that cannot be read does not affect the devices in the rest. */
  const attempt = <T>(read: () => T, otherwise: T): T => {
    try {
      return read();
    } catch (error) {
      unreadable.push(messageOf(error));
      return otherwise;
    }
  };
  const files = dirs
    .filter((dir) => existsSync(dir))
    .flatMap((dir) => attempt(() => readdirSync(dir), []).map((name) => join(dir, name)))
    .filter((path) => SPEC_FILE.test(path));
  for (const path of files) {
    const spec = parse(
      path,
      attempt(() => textOf(path), ""),
    );
    for (const device of spec?.devices ?? []) {
      const edits = [spec?.containerEdits ?? {}, device.containerEdits ?? {}];
      devices.set(`${spec?.kind}=${device.name}`, edits);
    }
  }
  return { devices, unreadable };
}

function textOf(path: string): string {
  // Reading a pipe would block swarmd.
  if (!statSync(path).isFile()) throw new Error(`${path} is not a file`);
  return readFileSync(path, "utf8");
}

/** The parser is loaded on demand, as most nodes have no such file. */
function parseYaml(text: string): CdiSpec | null {
  return createRequire(import.meta.url)("yaml").parse(text);
}

function parse(path: string, text: string): CdiSpec | null {
  try {
    const spec: CdiSpec | null = path.endsWith(".json") ? JSON.parse(text) : parseYaml(text);
    const isSpec = Array.isArray(spec?.devices) && spec.devices.every((device) => device?.name);
    return isSpec ? spec : null;
  } catch {
    return null;
  }
}

/** The edits that come with the devices `names`. Throws `not-found` for a device that is not described. */
export function cdiEdits(
  names: readonly string[],
  { devices, unreadable }: CdiSpecs,
): readonly ContainerEdits[] {
  const others = unreadable.length > 0 ? `; it could not read all: ${unreadable.join("; ")}` : "";
  return [
    ...new Set(
      names.flatMap((name) => {
        const edits = devices.get(name);
        if (edits) return edits;
        throw new SwarmError(
          "not-found",
          `device ${name} is not described on this node: put its CDI specification into ` +
            `a directory that swarmd reads (--cdi-spec-dir)${others}`,
        );
      }),
    ),
  ];
}
