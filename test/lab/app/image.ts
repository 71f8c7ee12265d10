import { execFile } from "node:child_process";
import fs from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { BUSYBOX } from "../../docker/busybox-image.ts";

const run = promisify(execFile);

/** Directory in the image for programs in TypeScript, each as a JavaScript file of the same name. */
export const SCRIPTS = "/app";

/** Contents of an image. */
export interface ImageParts {
  /** Programs of this machine; the image has them in /bin, with their shared libraries. */
  readonly programs: readonly string[];
  /** Programs in TypeScript. */
  readonly scripts: readonly string[];
  /** @default true */
  readonly hasNode?: boolean;
}

/**
 * Creates a root file system from this machine's own programs, because there is no registry: BusyBox, Node and the
 * requested ones. Everything is written below `dir`, which must exist. The scripts are in `scripts` there too, for
 * use outside containers.
 * @returns the tar file
 */
export async function makeImageTar(dir: string, parts: ImageParts): Promise<string> {
  const root = path.join(dir, "image");
  for (const name of ["bin", "etc", "tmp", "run", "proc", "sys", "dev"])
    await fs.mkdir(path.join(root, name), { recursive: true });
  await addBusybox(path.join(root, "bin"));
  const node = parts.hasNode === false ? [] : [process.execPath];
  for (const program of [...node, ...parts.programs]) await addProgram(root, program);
  await fs.writeFile(path.join(root, "etc/passwd"), "root:x:0:0:root:/:/bin/sh\n");
  await fs.writeFile(path.join(root, "etc/group"), "root:x:0:\n");
  await fs.writeFile(path.join(root, "etc/nsswitch.conf"), "hosts: files dns\n");
  const scripts = scriptsBelow(dir);
  await buildScripts(scripts, parts.scripts);
  await fs.symlink(scripts, path.join(root, SCRIPTS));
  const tar = path.join(dir, "image.tar");
  // Symbolic links are replaced by their files; BusyBox's many names are hard links to one file.
  await run("tar", ["-C", root, "--dereference", "-cf", tar, "."]);
  return tar;
}

/** Directory of the scripts as they run outside containers. */
export function scriptsBelow(dir: string): string {
  return path.join(dir, "scripts");
}

async function buildScripts(outdir: string, entryPoints: readonly string[]): Promise<void> {
  await fs.mkdir(outdir);
  await fs.writeFile(path.join(outdir, "package.json"), '{"type":"module"}\n');
  await build({
    entryPoints: [...entryPoints],
    outdir,
    bundle: true,
    platform: "node",
    format: "esm",
    logLevel: "warning",
  });
}

async function addBusybox(bin: string): Promise<void> {
  const busybox = path.join(bin, "busybox");
  await fs.copyFile(BUSYBOX, busybox);
  const { stdout } = await run(BUSYBOX, ["--list"]);
  for (const applet of stdout.split("\n").filter((name) => name !== "" && name !== "busybox"))
    await fs.link(busybox, path.join(bin, applet));
}

/** The shared libraries of a program of this machine. */
export async function librariesOf(program: string): Promise<readonly string[]> {
  return (await run("ldd", [program])).stdout.match(/\/[^ )]+/g) ?? [];
}

async function addProgram(root: string, program: string): Promise<void> {
  await fs.symlink(program, path.join(root, "bin", path.basename(program)));
  for (const library of await librariesOf(program)) {
    const place = path.join(root, library);
    await fs.mkdir(path.dirname(place), { recursive: true });
    await fs.symlink(library, place).catch((error: NodeJS.ErrnoException) => {
      // Another program has the same library.
      if (error.code !== "EEXIST") throw error;
    });
  }
}
