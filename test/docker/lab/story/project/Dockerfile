# The machines reach no registry, and this image has a shell, a web server and psql.
FROM postgres:17
COPY cgi-bin /www/cgi-bin
COPY migrate.sh worker.sh /
RUN chmod +x /www/cgi-bin/*
CMD ["httpd", "-f", "-p", "8000", "-h", "/www"]
