import { existsSync } from "node:fs";
import { PACKAGE_MANAGERS } from "./host-advice.ts";

/** The package manager of this machine; empty if it is not known. */
export function localPackageManager(): string {
  return PACKAGE_MANAGERS.find((name) => existsSync(`/usr/bin/${name}`)) ?? "";
}
