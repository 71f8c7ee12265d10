import path from "node:path";
import type { Bundle } from "./bundle.ts";
import { runTool } from "./tool.ts";

/** Writes `skep-VERSION-linux-ARCH.tar.gz` into `out`, and returns its path. It unpacks to a directory of the same name. */
export function writeTarball({ directory, version, runtime }: Bundle, out: string): string {
  const name = `skep-${version}-linux-${runtime.arch}`;
  const file = path.join(out, `${name}.tar.gz`);
  const options = ["--sort=name", "--owner=0", "--group=0", `--transform=s,^\\.,${name},`];
  runTool("tar", ["--create", "--gzip", "--file", file, ...options, "-C", directory, "."]);
  return file;
}
