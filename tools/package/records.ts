/** What lets a user check the packages: their bill of materials, and their checksums. */
import fs from "node:fs";
import path from "node:path";
import { packagesInNotices } from "../notices.ts";
import type { Bundle } from "./bundle.ts";
import { runTool } from "./tool.ts";

interface Sbom {
  readonly components: readonly { readonly "bom-ref": string }[];
}

/** Writes a CycloneDX file with the runtime, the installed packages and those in the dashboard. Returns its path. */
export function writeSbom({ directory, version, runtime }: Bundle, out: string): string {
  const ask = ["sbom", "--sbom-format=cyclonedx", "--sbom-type=application", "--package-lock-only"];
  const locked = JSON.parse(runTool("npm", ask, directory)) as Sbom;
  const read = (file: string): string => fs.readFileSync(path.join(directory, file), "utf8");
  const { packages } = JSON.parse(read("node_modules/.package-lock.json")) as {
    packages: Record<string, { name?: string; version: string }>;
  };
  const shipped = new Set([
    ...Object.entries(packages)
      .filter(([at]) => fs.existsSync(path.join(directory, at)))
      .map(([at, one]) => `${one.name ?? at.split("node_modules/").at(-1)}@${one.version}`),
    ...packagesInNotices(read("dist/THIRD-PARTY-NOTICES.txt")),
  ]);
  const number = runtime.version.slice(1);
  const components = [
    {
      type: "platform",
      name: "node",
      version: number,
      cpe: `cpe:2.3:a:nodejs:node.js:${number}:*:*:*:*:*:*:*`,
    },
    ...locked.components
      .filter((one) => shipped.delete(one["bom-ref"]))
      .map((one) => ({ ...one, scope: "required", properties: undefined })),
  ];
  if (shipped.size > 0) throw new Error(`npm sbom does not list ${[...shipped].join(", ")}`);
  const file = path.join(out, `skep-${version}-linux-${runtime.arch}.cdx.json`);
  fs.writeFileSync(
    file,
    JSON.stringify({ ...locked, components, dependencies: undefined }, null, 2),
  );
  return file;
}

/** Writes `SHA256SUMS` for all files of Skep in `out`, also those of earlier runs. */
export function writeChecksums(out: string): void {
  const names = fs
    .readdirSync(out)
    .filter((name) => /^skep[_-].*\.(?:deb|rpm|gz|tgz|json)$/.test(name));
  fs.writeFileSync(path.join(out, "SHA256SUMS"), runTool("sha256sum", names.toSorted(), out));
}
