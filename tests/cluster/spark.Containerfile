# A stand-in for Apache's Spark image, with the same paths and user, and a Python as old as that of Ubuntu 22.04.
FROM localhost/forebay-base-debian:12
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      passwd procps tini \
 && apt-get clean && rm -r /var/lib/apt/lists/* && cp -a /context/spark /context/old-python /context/jdk /opt/ \
 && ln -s /opt/old-python/bin/python3 /usr/bin/
# The installation has replaced this file.
COPY ca-certificates.crt /etc/ssl/certs/
COPY spark-entrypoint.sh /opt/entrypoint.sh
ENV SPARK_HOME=/opt/spark JAVA_HOME=/opt/java PATH=/opt/java/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    PIP_CERT=/etc/ssl/certs/ca-certificates.crt
# The tests' jobs are too short for Java's optimizing compiler and parallel collector to pay off.
# They spend most of their time loading classes, which is faster without verification, and without a full
# collection each time that the space for classes grows.
ENV JAVA_TOOL_OPTIONS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -XX:MetaspaceSize=256m"
RUN groupadd --system --gid 185 spark && useradd --system --uid 185 --gid spark --create-home spark \
 && install -d -o 185 -g 185 -m 775 /opt/spark/work-dir \
 && ln -s /opt/jdk/lib/jvm /opt/java
WORKDIR /opt/spark/work-dir
USER 185:185
ENTRYPOINT ["/opt/entrypoint.sh"]
