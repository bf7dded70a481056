# An image of an earlier release, for upgrade tests: its sources with the dependencies of the current image.
ARG BASE
FROM ${BASE}
USER 0:0
# The operator's rollout depends on the version that a pod reports.
ARG VERSION
RUN sed -i "s/^Version: .*/Version: ${VERSION:?}/" /opt/forebay/lib/python3.*/site-packages/forebay-*.dist-info/METADATA
COPY services operator spark /released/
RUN set -e; cd /opt/forebay/lib/python3.*/site-packages; \
    for package in forebay forebay_operator forebay_spark; do \
      if [ -d $package ]; then \
        rm -r $package; mv /released/$package .; \
        /opt/forebay/bin/python -m compileall -q --invalidation-mode checked-hash $package; \
      fi; \
    done; \
    if [ -d forebay_spark ]; then cp forebay_spark/__main__.py /opt/forebay/jobs.py; fi
USER 10001:10001
