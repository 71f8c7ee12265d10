import type { Usage } from "../../contract/api/skep-types.ts";

/** The last `minutes` of a history. They end at its last point, because the browser's clock may differ. */
export function lastMinutes(usage: Usage, minutes: number): Usage {
  const fromMs = Date.parse(usage.Points.at(-1)?.Time ?? "") - minutes * 60_000;
  const isInside = ({ Time }: { readonly Time: string }): boolean => Date.parse(Time) >= fromMs;
  return {
    ...usage,
    Points: usage.Points.filter(isInside),
    Deployments: usage.Deployments.filter(isInside),
  };
}
