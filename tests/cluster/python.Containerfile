# A stand-in for the official Python image.
FROM localhost/forebay-base-debian:12
RUN cp -a /context/python /opt/
ENV PATH=/opt/python/bin:/usr/sbin:/usr/bin:/sbin:/bin PIP_CERT=/etc/ssl/certs/ca-certificates.crt
# Pods cannot write bytecode, and would compile the standard library at each start.
RUN python3 -m compileall -q -f -x 'site-packages|/test/|idlelib' /opt/python/lib/python3.??
