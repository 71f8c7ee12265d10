FROM debian:stable-slim
RUN apt-get update && apt-get install --yes --no-install-recommends keepalived curl && rm -rf /var/lib/apt/lists/*
CMD ["keepalived", "--dont-fork", "--log-console", "--vrrp"]
