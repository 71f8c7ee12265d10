import type { Check, Finding } from "./check.ts";
import type { Facts } from "./facts.ts";
import { clocks, lag, membership, ports, quorum, versions } from "./manager-checks.ts";
import { addresses } from "./network-checks.ts";
import {
  answers,
  certificates,
  disks,
  engine,
  nodesUp,
  overlays,
  services,
} from "./node-checks.ts";
import { volumes } from "./volume-checks.ts";

/** The results of all checks. */
export interface Diagnosis {
  /** The most severe first. */
  readonly findings: readonly Finding[];
  /** What was checked and is fine. */
  readonly well: readonly string[];
}

const CHECKS: readonly Check[] = [
  membership,
  quorum,
  ports,
  lag,
  clocks,
  disks,
  versions,
  engine,
  certificates,
  nodesUp,
  overlays,
  services,
  addresses,
  volumes,
  answers,
];

/** Runs all checks on the facts. */
export function diagnose(facts: Facts): Diagnosis {
  const findings: Finding[] = [];
  const well: string[] = [];
  for (const check of CHECKS) {
    const result = check(facts);
    if (!result) continue;
    findings.push(...result.findings);
    if (result.findings.length === 0) well.push(result.well);
  }
  const isBroken = ({ level }: Finding): boolean => level === "broken";
  const rest = findings.filter((finding) => !isBroken(finding));
  return { findings: [...findings.filter(isBroken), ...rest], well };
}
