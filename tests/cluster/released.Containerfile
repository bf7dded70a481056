# An image of an earlier release, for upgrade tests: its sources with the dependencies of the current image.
ARG BASE
FROM ${BASE}
USER 0:0
COPY services operator spark /released/
RUN set -e; cd /opt/forebay/lib/python3.*/site-packages; \
    for package in forebay forebay_operator forebay_spark; do \
      if [ -d $package ]; then rm -r $package; mv /released/$package .; python3 -m compileall -q $package; fi; \
    done; \
    if [ -d forebay_spark ]; then cp forebay_spark/__main__.py /opt/forebay/jobs.py; fi
USER 10001:10001
