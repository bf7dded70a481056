# A stand-in for the official Python image.
FROM scratch
ADD root.tar /
COPY ca-certificates.crt /etc/ssl/certs/
COPY python /opt/python
ENV PATH=/opt/python/bin:/usr/sbin:/usr/bin:/sbin:/bin PIP_CERT=/etc/ssl/certs/ca-certificates.crt
# Pods cannot write bytecode, and would compile the standard library at each start.
RUN python3 -m compileall -q -f -x 'site-packages|/test/|idlelib' /opt/python/lib/python3.??
