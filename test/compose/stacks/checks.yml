# Health checks in all their forms.
services:
  shell: { image: "a:1", healthcheck: { test: curl -f http://localhost || exit 1 } }
  words:
    { image: "a:1", healthcheck: { test: [CMD, curl, -f, "http://localhost"], interval: 1m30s } }
  line: { image: "a:1", healthcheck: { test: [CMD-SHELL, "exit 0"], timeout: 500ms, retries: 0 } }
  off: { image: "a:1", healthcheck: { disable: true } }
  none: { image: "a:1", healthcheck: { test: [NONE] } }
  times: { image: "a:1", healthcheck: { start_period: 40s, start_interval: 2s, retries: 5 } }
