# The layer that both stand-in images share.
FROM scratch
ADD root.tar /
COPY ca-certificates.crt /etc/ssl/certs/
