# A stand-in for the official Python image.
FROM scratch
ADD root.tar /
COPY ca-certificates.crt /etc/ssl/certs/
COPY python /opt/python
ENV PATH=/opt/python/bin:/usr/sbin:/usr/bin:/sbin:/bin PIP_CERT=/etc/ssl/certs/ca-certificates.crt
